// Each walk of the folder looks for a file that has changed since the previous walk.
//
// inotify would avoid the walks, but its instances are few, and shared with the daemon.
#define _GNU_SOURCE
#include "results.h"

#include <dirent.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdint.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum {
    // The file table's size. Once it is 3/4 full, further files are known by their times alone.
    slot_count = 1 << 14,
    file_count_max = slot_count / 4 * 3,
    depth_max = 32,
    // The time budget for walks is `allowance_ns` plus 1/`time_share` of the chunk's run time.
    allowance_ns = 100 * 1000 * 1000,
    time_share = 10,
};

struct file {
    uint64_t path_hash;  // 0 in a free slot
    int64_t size, changed_ns;
};

static struct file files[slot_count];
static int file_count;

static const char *folder = "";
static char **patterns;
static enum result result;
static dev_t device;
static char path[PATH_MAX];
// Read from the clock of file timestamps. Input files are older than `watch_began_ns`.
static int64_t watch_began_ns, last_walk_began_ns;
static int64_t spent_ns;

static int64_t nanoseconds(struct timespec time) { return time.tv_sec * INT64_C(1000000000) + time.tv_nsec; }

static int64_t read_clock(clockid_t clock) {
    struct timespec time;
    clock_gettime(clock, &time);
    return nanoseconds(time);
}

static uint64_t hash(const char *text) {
    uint64_t value = 0xCBF29CE484222325;
    for (; *text != 0; text++) value = (value ^ (unsigned char)*text) * 0x100000001B3;
    return value;
}

// Counts the changed file at `path` as a result if a pattern matches; SQLite's -wal files always
// do.
static void count_as_result(void) {
    char *journal = strrchr(path, '-');
    if (result == result_none && journal != NULL && strcmp(journal, "-wal") == 0) result = result_found;
    for (char **pattern = patterns; result == result_none && *pattern != NULL; pattern++)
        if (fnmatch(*pattern, path, FNM_LEADING_DIR) == 0) result = result_found;
}

static void compare(const struct stat *status) {
    uint64_t path_hash = hash(path) | 1;
    size_t slot = (path_hash >> 1) % slot_count;
    while (files[slot].path_hash != 0 && files[slot].path_hash != path_hash) slot = (slot + 1) % slot_count;
    struct file *file = &files[slot];
    bool is_known = file->path_hash != 0, is_followed = is_known || file_count < file_count_max;
    int64_t changed_ns = nanoseconds(status->st_ctim);
    if (is_followed ? changed_ns != file->changed_ns || status->st_size != file->size : changed_ns >= last_walk_began_ns)
        count_as_result();
    if (!is_followed) return;
    file_count += !is_known;
    *file = (struct file){path_hash, status->st_size, changed_ns};
}

// Mounted volumes are skipped: they are not outputs, and may be large.
static bool is_mount_point(int parent, const char *name) {
    struct statx status;
    return statx(parent, name, AT_SYMLINK_NOFOLLOW, 0, &status) == 0 &&
           (status.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0;
}

// Walks a folder whose path, with a final slash, is the first `size` bytes of `path`; follows no link.
static void walk(int parent, const char *name, size_t size, int depth) {
    int descriptor = openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (descriptor < 0) return;
    DIR *listing = fdopendir(descriptor);
    if (listing == NULL) {
        close(descriptor);
        return;
    }
    for (struct dirent *entry; (entry = readdir(listing)) != NULL;) {
        struct stat status;
        size_t end = size + strlen(entry->d_name);
        if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0 || end >= sizeof path ||
            fstatat(descriptor, entry->d_name, &status, AT_SYMLINK_NOFOLLOW) != 0 || status.st_dev != device)
            continue;
        strcpy(path + size, entry->d_name);
        if (S_ISREG(status.st_mode) && nanoseconds(status.st_ctim) >= watch_began_ns) {
            compare(&status);
        } else if (S_ISLNK(status.st_mode) && nanoseconds(status.st_ctim) >= last_walk_began_ns) {
            count_as_result();
        } else if (S_ISDIR(status.st_mode) && depth < depth_max && !is_mount_point(descriptor, entry->d_name)) {
            path[end] = '/';
            walk(descriptor, entry->d_name, end + 1, depth + 1);
        }
    }
    closedir(listing);
}

void watch_folder(const char *watched, char **wanted) {
    struct stat status;
    if (stat(watched, &status) != 0) return;
    folder = watched;
    patterns = wanted;
    device = status.st_dev;
    last_walk_began_ns = watch_began_ns = read_clock(CLOCK_REALTIME_COARSE);
}

enum result look_for_results(bool is_due) {
    int64_t now_ns = read_clock(CLOCK_REALTIME_COARSE);
    if (folder[0] == 0 || (!is_due && spent_ns > allowance_ns + (now_ns - watch_began_ns) / time_share))
        return result_unknown;
    result = patterns[0] == NULL ? result_unknown : result_none;
    int64_t before_ns = read_clock(CLOCK_PROCESS_CPUTIME_ID);
    walk(AT_FDCWD, folder, 0, 0);
    spent_ns += read_clock(CLOCK_PROCESS_CPUTIME_ID) - before_ns;
    last_walk_began_ns = now_ns;
    return result;
}
