#include "MutationFlag.h"

const bool magpie_has_mutations = true;
