// The file is a sequence of NUL-terminated fields: a version, five settings, the work folder (from
// version 2), a counted list of patterns (from version 3), then each member's index and, if the
// array has entries, its entry. In version 4 a member also has counted lists of replaced words,
// with their positions, and of variables. It is read one member at a time.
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

enum { number_size_max = 20, pattern_count_max = 1024 };

// What an argument that is exactly {} becomes.
enum { argument_kept, argument_entry, argument_index };

static FILE *file;
static bool has_entries;
// In version 4: the command, and those of its words that were read from the file.
static char **words, **own_words;
static size_t word_count;
// The environment points at these buffers, so starting a member allocates nothing.
static char index_setting[sizeof INDEX_PREFIX + number_size_max] = INDEX_PREFIX;
static char *const index_text = index_setting + sizeof INDEX_PREFIX - 1;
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
    uint64_t version = read_number(1, 4);
    settings.member_count = (int)read_number(1, member_count_max);
    uint64_t argument = read_number(argument_kept, argument_index);
    has_entries = argument == argument_entry;
    settings.stop_signal = (int)read_number(1, NSIG - 1);
    settings.timeout_ms = read_number(0, INT64_MAX / 2);
    settings.grace_ms = read_number(0, INT64_MAX / 2);
    static char work_folder[PATH_MAX];
    if (version >= 2) read_field(work_folder, sizeof work_folder - 1);
    settings.work_folder = work_folder;
    static char *patterns[pattern_count_max + 1];
    for (uint64_t left = version >= 3 ? read_number(0, pattern_count_max) : 0; left > 0; left--) {
        read_field(entry, entry_size_max);
        if ((patterns[left - 1] = strdup(entry)) == NULL) die("read the patterns");
    }
    settings.patterns = patterns;
    strcpy(entry_setting, ENTRY_PREFIX);
    if (putenv(index_setting) != 0 || (has_entries && putenv(entry_setting) != 0))
        die("set the environment");
    for (char **word = command; argument != argument_kept && *word != NULL; word++)
        if (strcmp(*word, "{}") == 0) *word = has_entries ? entry : index_text;
    if (version >= 4) {
        for (words = command; words[word_count] != NULL;) word_count++;
        if ((own_words = calloc(word_count + 1, sizeof *own_words)) == NULL) die("read the members");
    }
    return settings;
}

static char *read_word(void) {
    char *text = NULL;
    size_t capacity = 0;
    ssize_t size = getdelim(&text, &capacity, 0, file);
    if (size <= 0 || text[size - 1] != 0) refuse();
    return text;
}

static void read_edits(void) {
    for (uint64_t left = read_number(0, word_count); left > 0; left--) {
        uint64_t position = read_number(0, word_count - 1);
        free(own_words[position]);
        words[position] = own_words[position] = read_word();
    }
    for (uint64_t left = read_number(0, UINT32_MAX); left > 0; left--) {
        char *name = read_word(), *value = strchr(name, '=');
        if (value == NULL) refuse();
        *value++ = 0;
        if (setenv(name, value, 1) != 0) die("set the environment");
        free(name);
    }
}

uint32_t next_member(void) {
    read_field(index_text, number_size_max);
    if (has_entries) read_field(entry, entry_size_max);
    if (words != NULL) read_edits();
    return (uint32_t)strtoul(index_text, NULL, 10);
}
