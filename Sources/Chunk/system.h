// The clock, small files, the count of OOM kills, and fatal errors.
#pragma once
#include <stddef.h>
#include <stdint.h>

// Milliseconds since 1970; setting the machine's clock does not move it after the first call.
uint64_t now_ms(void);

// Reads the start of a file as text, which is empty if there is no such file.
void read_text(const char *path, char *text, size_t size);

// How many of the container's processes the OOM killer has killed; 0 without a cgroup.
uint64_t memory_kill_count(void);

// Reports `errno`, and exits with 125.
_Noreturn void die(const char *operation);
