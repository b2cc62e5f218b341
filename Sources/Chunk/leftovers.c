// The notes are records that each end with a NUL byte; `LeftoverNotes` of the runner reads them.
//
//     c        the program is a shell, whose children exited with 0 after the stop signal
//     e        the program had exited when the stop came
//     wPATH    this file was being written; without a path, a process was at work
//     nINDEX   this member has left no result
//     oPATH    this file was still open for writing when the container was stopped
#define _GNU_SOURCE
#include "leftovers.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <time.h>
#include <unistd.h>

#include "system.h"

// Leftover processes count as working if busy for over a tenth of a 200 ms window.
enum { window_ms = 200, busy_share = 10 };

// How long a pipe's reader may take before its first read, and after its last.
enum { filter_pause_ms = 2000 };

// A shell that has run beside the program for this long, and sleeps, is a monitor's loop.
enum { monitor_age_s = 2 };

// The state and the flags of a listening socket in /proc/net.
enum { tcp_listening = 0x0A, unix_listening = 0x10000 };

// How many open files are noted at a stop.
enum { open_count_max = 64 };

static const char notes_path[] = "/dev/.magpie-notes";
static struct stat task_input;

struct process {
    pid_t id, parent, group, session;
    char state;
    bool is_sleep;  // the program that uses none of the descriptors that it inherits
    bool only_watches;  // a program that reports until it is killed, or passes such reports on
    uint64_t ticks, start_ticks;
};

// Whether a line of /proc/PID/stat has one of these names.
static bool has_name(const char *text, const char *const *names) {
    for (; *names != NULL; names++) {
        char part[24];
        snprintf(part, sizeof part, " (%s) ", *names);
        if (strstr(text, part) != NULL) return true;
    }
    return false;
}

static bool read_process(pid_t id, struct process *process) {
    char path[32], text[512];
    snprintf(path, sizeof path, "/proc/%d/stat", id);
    read_text(path, text, sizeof text);
    // proc(5): "PID (NAME) STATE PARENT GROUP SESSION ...", where the name may hold any character.
    const char *rest = strrchr(text, ')');
    if (rest == NULL || strlen(rest) < 4) return false;
    *process = (struct process){.id = id, .state = rest[2], .is_sleep = strstr(text, " (sleep) ") != NULL};
    static const char *const watchers[] = {"sleep", "nvidia-smi", "dcgmi", "vmstat", "iostat", "mpstat", "pidstat", "sar",
                                           "sadc",  "free",       "top",   "watch",  "tail",   "tee",    NULL};
    process->only_watches = has_name(text, watchers);
    char *next = (char *)rest + 3;
    for (int field = 4; field <= 22; field++) {
        long long value = strtoll(next, &next, 10);
        if (field == 4) process->parent = (pid_t)value;
        if (field == 5) process->group = (pid_t)value;
        if (field == 6) process->session = (pid_t)value;
        if (field >= 14 && field <= 17) process->ticks += (uint64_t)value;
        if (field == 22) process->start_ticks = (uint64_t)value;
    }
    return true;
}

// Detects `client exec` processes: their session leader's parent is outside the container.
static bool is_of_exec_session(const struct process *process) {
    struct process leader;
    return process->session != getpid() && read_process(process->session, &leader) && leader.parent == 0;
}

// Finds the next leftover in a listing of /proc.
static bool next_leftover(DIR *processes, struct process *process) {
    for (struct dirent *entry; processes != NULL && (entry = readdir(processes)) != NULL;) {
        pid_t id = atoi(entry->d_name);
        if (id > 1 && id != getpid() && read_process(id, process) && process->state != 'Z' &&
            !is_of_exec_session(process))
            return true;
    }
    return false;
}

void remember_task_input(void) { fstat(STDIN_FILENO, &task_input); }

struct leftovers watch_leftovers(pid_t program, uint64_t grace_ms) {
    uint64_t now = now_ms();
    struct timespec up;
    clock_gettime(CLOCK_BOOTTIME, &up);
    uint64_t rate = (uint64_t)sysconf(_SC_CLK_TCK);
    return (struct leftovers){.program = program,
                              .deadline = now + grace_ms,
                              .window_start = now,
                              .ticks = UINT64_MAX,
                              .exit_ticks = (uint64_t)up.tv_sec * rate + (uint64_t)up.tv_nsec * rate / 1000000000};
}

// Whether leftovers were busy. Being runnable counts too, as a loaded machine gives little CPU
// time.
static bool is_window_busy(const struct leftovers *leftovers) {
    uint64_t used_ms = leftovers->used_ticks * 1000 / (uint64_t)sysconf(_SC_CLK_TCK);
    return used_ms * busy_share > window_ms || leftovers->busy_count * busy_share > leftovers->look_count;
}

// Whether the log's pipes hold unread output; leftover processes may be blocked on them.
static bool is_output_unread(void) {
    int output = 0, errors = 0;
    ioctl(STDOUT_FILENO, FIONREAD, &output);
    ioctl(STDERR_FILENO, FIONREAD, &errors);
    return output > 0 || errors > 0;
}

static int unread_input_size(const struct process *process) {
    char link[32];
    struct stat input;
    snprintf(link, sizeof link, "/proc/%d/fd/0", process->id);
    if (process->is_sleep || stat(link, &input) != 0 || !S_ISFIFO(input.st_mode) || input.st_ino == task_input.st_ino)
        return 0;
    int unread = 0, descriptor = open(link, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (descriptor < 0) return 0;
    ioctl(descriptor, FIONREAD, &unread);
    close(descriptor);
    return unread;
}

// Whether a filter such as `> >(while read ...)` still reads its pipe, even if it mostly sleeps.
static bool is_filtering(struct leftovers *leftovers, int unread_size, uint64_t now) {
    if (unread_size != leftovers->unread_size) leftovers->read_at = now;
    if (unread_size < leftovers->unread_size) leftovers->has_read = true;
    leftovers->unread_size = unread_size;
    return (leftovers->has_read && unread_size > 0) || now < leftovers->read_at + filter_pause_ms;
}

// Whether a table in /proc/net has a listening socket with this inode.
static bool is_listed(const char *table, const char *format, unsigned listening, unsigned long inode) {
    bool is_found = false;
    FILE *rows = fopen(table, "re");
    if (rows == NULL) return false;
    for (char row[512]; !is_found && fgets(row, sizeof row, rows) != NULL;) {
        unsigned state;
        unsigned long number;
        is_found = sscanf(row, format, &state, &number) == 2 && state == listening && number == inode;
    }
    fclose(rows);
    return is_found;
}

static bool listens(const struct process *process) {
    static const char tcp_row[] = "%*s %*s %*s %x %*s %*s %*s %*s %*s %lu";
    char link[320];
    bool is_found = false;
    snprintf(link, sizeof link, "/proc/%d/fd", process->id);
    DIR *descriptors = opendir(link);
    if (descriptors == NULL) return false;
    for (struct dirent *entry; !is_found && (entry = readdir(descriptors)) != NULL;) {
        struct stat file;
        if (fstatat(dirfd(descriptors), entry->d_name, &file, 0) != 0 || !S_ISSOCK(file.st_mode)) continue;
        is_found = is_listed("/proc/net/tcp", tcp_row, tcp_listening, file.st_ino) ||
                   is_listed("/proc/net/tcp6", tcp_row, tcp_listening, file.st_ino) ||
                   is_listed("/proc/net/unix", "%*s %*s %*s %x %*s %*s %lu", unix_listening, file.st_ino);
    }
    closedir(descriptors);
    return is_found;
}

// Whether a leftover process is a server, which would never end by itself.
static bool has_server(void) {
    bool is_found = false;
    DIR *processes = opendir("/proc");
    for (struct process process; !is_found && next_leftover(processes, &process);) is_found = listens(&process);
    if (processes != NULL) closedir(processes);
    return is_found;
}

// Whether a process of the program's session runs one of these interpreters; a helper such as ssh-agent leaves the session.
static bool runs_script(const struct process *process, pid_t program, const char *const *interpreters) {
    char link[32], path[PATH_MAX] = "";
    snprintf(link, sizeof link, "/proc/%d/exe", process->id);
    if ((process->session != program && process->group != program) || readlink(link, path, sizeof path - 1) <= 0)
        return false;
    char *name = basename(path);
    name[strcspn(name, "0123456789.")] = 0;
    for (; *interpreters != NULL; interpreters++)
        if (strcmp(name, *interpreters) == 0) return true;
    return false;
}

static const char *const shells[] = {"sh", "bash", "dash", "zsh", NULL};

// Whether a process runs a script that the program has put into the background, as `(sleep 2; job) &` does.
//
// That is work even while it sleeps.
static bool is_background_script(const struct process *process, pid_t program) {
    static const char *const others[] = {"python", "perl", "R", "julia", "node", "ruby", NULL};
    return runs_script(process, program, shells) || runs_script(process, program, others);
}

// Whether a process belongs to a monitor, such as `vmstat 1 &` or `while :; do date; sleep 5; done &`.
static bool is_monitor(const struct process *process, const struct leftovers *leftovers) {
    uint64_t age_ticks = monitor_age_s * (uint64_t)sysconf(_SC_CLK_TCK);
    return process->only_watches || (process->state == 'S' && process->start_ticks + age_ticks <= leftovers->exit_ticks &&
                                     runs_script(process, leftovers->program, shells));
}

bool is_worth_waiting(struct leftovers *leftovers) {
    DIR *processes = opendir("/proc");
    uint64_t ticks = 0;
    int unread_size = 0;
    bool is_any_left = false, is_busy = false, has_script = false, has_worker = false;
    for (struct process process; next_leftover(processes, &process); is_any_left = true) {
        int size = unread_input_size(&process);
        if (size > unread_size) unread_size = size;
        ticks += process.ticks;
        is_busy = is_busy || process.state == 'R' || process.state == 'D';
        has_script = has_script || is_background_script(&process, leftovers->program);
        has_worker = has_worker || !is_monitor(&process, leftovers);
    }
    if (processes != NULL) closedir(processes);
    if (!is_any_left) {
        *leftovers = (struct leftovers){0};
        return false;
    }
    uint64_t now = now_ms();
    if (ticks > leftovers->ticks) leftovers->used_ticks += ticks - leftovers->ticks;
    leftovers->ticks = ticks;
    leftovers->look_count++;
    leftovers->monitor_lead += has_worker || unread_size > 0 ? -1 : 1;
    leftovers->busy_count += is_filtering(leftovers, unread_size, now) || is_busy || is_output_unread();
    if (now - leftovers->window_start < window_ms) return now < leftovers->deadline;
    leftovers->was_working = is_window_busy(leftovers) || (has_script && !has_server());
    leftovers->window_start = now;
    leftovers->used_ticks = 0;
    leftovers->look_count = leftovers->busy_count = 0;
    return leftovers->was_working && now < leftovers->deadline;
}

static void note(const char *record) {
    int notes = open(notes_path, O_WRONLY | O_APPEND | O_CLOEXEC);
    if (notes < 0) return;
    (void)!write(notes, record, strlen(record) + 1);
    close(notes);
}

static bool is_log(const char *path) {
    const char *name = strrchr(path, '/') + 1, *ending = strrchr(name, '.');
    ending = ending == NULL ? name : ending + 1;
    return strcmp(ending, "log") == 0 || (ending != name && (strcmp(ending, "out") == 0 || strcmp(ending, "err") == 0));
}

static bool is_lock(const char *path) {
    const char *name = strrchr(path, '/') + 1, *ending = strrchr(name, '.');
    ending = ending == NULL ? name : ending + 1;
    return strcasecmp(ending, "lock") == 0 || strcmp(ending, "pid") == 0;
}

// Whether a descriptor writes a file that outlasts the container: one in /work or in a volume.
static bool writes_result(const char *link, char *path, size_t size) {
    struct stat mode;
    struct statx file, root;
    struct statfs system;
    ssize_t length = readlink(link, path, size - 1);
    path[length < 0 ? 0 : length] = 0;
    // The link's own mode says how the file was opened.
    return path[0] == '/' && !is_log(path) && !is_lock(path) && lstat(link, &mode) == 0 &&
           (mode.st_mode & S_IWUSR) != 0 &&
           statx(AT_FDCWD, link, 0, STATX_TYPE | STATX_NLINK | STATX_MNT_ID, &file) == 0 &&
           statx(AT_FDCWD, "/", 0, STATX_MNT_ID, &root) == 0 && S_ISREG(file.stx_mode) && file.stx_nlink > 0 &&
           file.stx_mnt_id != root.stx_mnt_id && statfs(link, &system) == 0 &&
           (system.f_type != TMPFS_MAGIC || strncmp(path, "/work/", 6) == 0);
}

// Whether a descriptor has a process's messages: its errors, with its output if that goes the same way or is a server's.
static bool has_messages(const struct process *process, const char *number) {
    if (strcmp(number, "1") != 0) return strcmp(number, "2") == 0;
    char link[32];
    struct stat files[2];
    for (int index = 0; index < 2; index++) {
        snprintf(link, sizeof link, "/proc/%d/fd/%d", process->id, index + 1);
        if (stat(link, &files[index]) != 0) return false;
    }
    return (files[0].st_dev == files[1].st_dev && files[0].st_ino == files[1].st_ino) || listens(process);
}

// Notes up to `count_max` files that leftovers have open for writing; returns how many.
static int note_results(char letter, int count_max) {
    char link[320], record[1 + PATH_MAX] = {letter};
    int count = 0;
    DIR *processes = opendir("/proc");
    for (struct process process; count < count_max && next_leftover(processes, &process);) {
        if (process.is_sleep && letter == 'w') continue;
        snprintf(link, sizeof link, "/proc/%d/fd", process.id);
        DIR *descriptors = opendir(link);
        if (descriptors == NULL) continue;
        for (struct dirent *entry; count < count_max && (entry = readdir(descriptors)) != NULL;) {
            snprintf(link, sizeof link, "/proc/%d/fd/%s", process.id, entry->d_name);
            if (!writes_result(link, record + 1, PATH_MAX) || (letter == 'w' && has_messages(&process, entry->d_name)))
                continue;
            note(record);
            count++;
        }
        closedir(descriptors);
    }
    if (processes != NULL) closedir(processes);
    return count;
}

void note_writer(const struct leftovers *leftovers) {
    static bool is_noted;
    bool is_any_left = leftovers->deadline != 0;
    if (is_noted || !is_any_left || leftovers->monitor_lead > 0) return;
    is_noted = note_results('w', 1) > 0;
    if (!is_noted && (leftovers->was_working || leftovers->unread_size > 0) && !has_server()) note("w");
}

void note_no_result(uint32_t index) {
    char record[16];
    snprintf(record, sizeof record, "n%u", index);
    note(record);
}

void note_open_files(void) { note_results('o', open_count_max); }

void note_exit_before_stop(void) { note("e"); }

void note_children_succeeded(void) { note("c"); }
