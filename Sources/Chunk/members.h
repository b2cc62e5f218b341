// The file that lists a chunk's members; `MemberFile` of the runner writes it.
#pragma once
#include <stdint.h>

// The bounds of `ArraySpec.chunkSizes` and `ArrayEntries.sizeBytesMax`.
enum { member_count_max = 1024, entry_size_max = 64 << 10 };

struct settings {
    int member_count;
    int stop_signal;
    uint64_t timeout_ms;  // 0 for none
    uint64_t grace_ms;
    const char *work_folder;  // empty if the task keeps no files
    char **patterns;          // cover at least what --download does; NULL ends them
};

// Reads the settings, and points each argument that is exactly {} at the current entry or index.
struct settings open_members(const char *path, char **command);

// Puts the next member's index and entry into the environment and the command; returns the index.
uint32_t next_member(void);
