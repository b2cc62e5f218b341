// The clock, the count of kills for lack of memory, and fatal errors.
#pragma once
#include <stdint.h>

// Milliseconds since 1970; setting the machine's clock does not move it after the first call.
uint64_t now_ms(void);

// How many processes of the container the kernel has killed for lack of memory; 0 without a cgroup.
uint64_t memory_kill_count(void);

// Reports `errno`, and exits with 125.
_Noreturn void die(const char *operation);
