#include <stddef.h>
#include <stdint.h>

/* From libFuzzer, which the compiler links with -sanitize=fuzzer. */
int LLVMFuzzerRunDriver(
    int *argc, char ***argv, int (*body)(const uint8_t *bytes, size_t count));
