#pragma once

#include <stdbool.h>

/// Whether mutation switches work in this program. The linker decides; see `MutationSwitch`.
extern const bool magpie_has_mutations;
