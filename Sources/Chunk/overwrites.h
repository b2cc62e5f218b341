// Notices when a member overwrites a file that an earlier member of the chunk wrote.
#pragma once
#include <stdbool.h>

// Begins to watch a folder, before the first member. With an empty path nothing is watched.
void watch_folder(const char *path);

// Looks at the folder after a member. Unless `is_due`, it does nothing when it has taken much time.
void look_for_overwrites(bool is_due);

// Logs the paths that were found.
void log_overwrites(void);
