#include "MutationFlag.h"

// Weak, so that linking the `Mutations` target overrides it.
__attribute__((weak)) const bool magpie_has_mutations = false;
