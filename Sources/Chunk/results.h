// Notices when a member leaves nothing that --download matches.
#pragma once
#include <stdbool.h>

// Begins to watch a folder, before the first member. With an empty path nothing is watched.
void watch_folder(const char *path, char **patterns);

// Whether a member has made or changed a file that the patterns match.
enum result { result_unknown, result_none, result_found };

// Scans the folder after a member. Unless `is_due`, skips the scan when over the time budget.
enum result look_for_results(bool is_due);
