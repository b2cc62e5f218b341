#include "MutationFlag.h"

// Weak, so that the target `Mutations` replaces it in the programs that link that target.
__attribute__((weak)) const bool magpie_has_mutations = false;
