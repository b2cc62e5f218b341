// The file is a sequence of fields that each end with a NUL byte: a version, five settings, in
// version 2 the work folder, and then each member's index and, if the array has entries, its entry. It
// is read one member at a time.
#define _GNU_SOURCE
#include "members.h"

#include <limits.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "system.h"

#define INDEX_PREFIX "MAGPIE_ARRAY_INDEX="
#define ENTRY_PREFIX "MAGPIE_ENTRY="

enum { number_size_max = 20 };

static FILE *file;
static bool has_entries;
// The environment points at these, so a new member allocates nothing.
static char index_setting[sizeof INDEX_PREFIX + number_size_max] = INDEX_PREFIX;
static char entry_setting[sizeof ENTRY_PREFIX + entry_size_max];
static char *const entry = entry_setting + sizeof ENTRY_PREFIX - 1;

static _Noreturn void refuse(void) {
    fputs("magpie-chunk: the list of members is damaged or from another version; if Magpie was "
          "upgraded, restart the daemon\n",
          stderr);
    exit(125);
}

static void read_field(char *text, size_t size_max) {
    for (size_t size = 0; size <= size_max; size++) {
        int byte = getc_unlocked(file);
        if (byte == EOF) break;
        text[size] = (char)byte;
        if (byte == 0) return;
    }
    refuse();
}

static uint64_t read_number(uint64_t min, uint64_t max) {
    char text[number_size_max + 1], *end;
    read_field(text, number_size_max);
    uint64_t number = strtoull(text, &end, 10);
    if (end == text || *end != 0 || number < min || number > max) refuse();
    return number;
}

struct settings open_members(const char *path, char **command) {
    struct settings settings;
    file = fopen(path, "re");
    if (file == NULL) die("open the list of members");
    bool has_work_folder = read_number(1, 2) == 2;
    settings.member_count = (int)read_number(1, member_count_max);
    has_entries = read_number(0, 1) == 1;
    settings.stop_signal = (int)read_number(1, NSIG - 1);
    settings.timeout_ms = read_number(0, INT64_MAX / 2);
    settings.grace_ms = read_number(0, INT64_MAX / 2);
    static char work_folder[PATH_MAX];
    if (has_work_folder) read_field(work_folder, sizeof work_folder - 1);
    settings.work_folder = work_folder;
    strcpy(entry_setting, ENTRY_PREFIX);
    if (putenv(index_setting) != 0 || (has_entries && putenv(entry_setting) != 0))
        die("set the environment");
    for (char **word = command; has_entries && *word != NULL; word++)
        if (strcmp(*word, "{}") == 0) *word = entry;
    return settings;
}

void next_member(void) {
    read_field(index_setting + sizeof INDEX_PREFIX - 1, number_size_max);
    if (has_entries) read_field(entry, entry_size_max);
}
