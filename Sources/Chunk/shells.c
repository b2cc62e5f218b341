// A shell is stopped while its children handle the signal. So it neither starts the script's next
// command, nor runs its EXIT trap during a save, nor ends the container. It gets the signal after them.
#define _GNU_SOURCE
#include "shells.h"

#include <dirent.h>
#include <limits.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "system.h"

// Processes beyond this many get the signal, but nothing waits for them.
enum { tracked_max = 1024, depth_max = 32 };
// How long filters such as `tee` may take to end by themselves after the other children.
enum { filter_wait_ms = 2000 };

enum role { role_shell, role_child, role_filter };

static struct {
    pid_t id;
    enum role role;
} tracked[tracked_max];
static int tracked_count, pending_signal;
static uint64_t filter_deadline;
static bool has_succeeded;

struct status {
    char state;  // 0 if the process is gone
    pid_t parent;
    uint64_t ignored, caught;
    int exit_status;  // of a zombie, as `waitpid` would give it
};

static struct status status_of(pid_t id) {
    char path[32], text[1024];
    struct status status = {0};
    snprintf(path, sizeof path, "/proc/%d/stat", id);
    read_text(path, text, sizeof text);
    // proc(5): "PID (NAME) STATE PARENT ...", where the name may hold any character.
    char *next = strrchr(text, ')');
    if (next == NULL || strlen(next) < 4) return status;
    status.state = next[2];
    next += 3;
    for (int field = 4; field <= 52; field++) {
        uint64_t value = strtoull(next, &next, 10);
        if (field == 4) status.parent = (pid_t)value;
        if (field == 33) status.ignored = value;
        if (field == 34) status.caught = value;
        if (field == 52) status.exit_status = (int)value;
    }
    return status;
}

static bool has(uint64_t mask, int number) { return (mask >> (number - 1) & 1) != 0; }

// Whether a process runs one of these programs; a version may follow the name, as in `ksh93`.
static bool runs(pid_t id, const char *const *names) {
    char link[32], path[PATH_MAX] = "";
    snprintf(link, sizeof link, "/proc/%d/exe", id);
    if (readlink(link, path, sizeof path - 1) <= 0 || path[0] != '/') return false;
    char *name = strrchr(path, '/') + 1;
    size_t size = strspn(name, "abcdefghijklmnopqrstuvwxyz");
    if (name[size + strspn(name + size, "-.0123456789")] != 0) return false;
    name[size] = 0;
    while (*names != NULL && strcmp(*names, name) != 0) names++;
    return *names != NULL;
}

// These pass no signal on: make only cleans up and dies, and time leaves SIGINT to the terminal.
static const char *const wrappers[] = {"make", "gmake", "time", "flock", "xargs", NULL};

enum reach { reach_none, reach_foreground, reach_all };

// Which children of a process should get a signal that is meant for it.
static enum reach reach_of(pid_t id, int number) {
    static const char *const shells[] = {"sh", "bash", "dash", "ash", "busybox", "zsh", "ksh", "mksh", "csh", "tcsh", "fish", NULL};
    struct status status = status_of(id);
    if ((number == SIGINT || !has(status.ignored, number)) && runs(id, wrappers)) return reach_all;
    if (has(status.ignored, number)) return reach_none;
    if (!runs(id, shells)) return reach_none;
    // Shells always catch SIGINT, and expect the terminal to send it to their children.
    if (!has(status.caught, number) || number == SIGINT) return reach_all;
    // With an EXIT trap, bash catches every fatal signal. A trap for this one may exist too, and
    // could then only serve the background jobs.
    return has(status.caught, SIGVTALRM) && has(status.caught, SIGXFSZ) ? reach_foreground : reach_none;
}

static ino_t input_pipe(pid_t id) {
    char link[32];
    struct stat input;
    snprintf(link, sizeof link, "/proc/%d/fd/0", id);
    return stat(link, &input) == 0 && S_ISFIFO(input.st_mode) ? input.st_ino : 0;
}

static void track(pid_t id, enum role role) {
    for (int index = 0; index < tracked_count; index++)
        if (tracked[index].id == id) return;
    if (tracked_count == tracked_max) return;
    tracked[tracked_count].id = id;
    tracked[tracked_count++].role = role;
}

static bool is_halted(char state) { return state == 0 || state == 'T' || state == 'Z'; }

// Stops a shell, and waits briefly until it can fork no more.
static void stop_shell(pid_t id) {
    track(id, role_shell);
    kill(id, SIGSTOP);
    for (int look = 0; look < 100 && !is_halted(status_of(id).state); look++) usleep(1000);
}

static void pass(pid_t id, int number, int depth) {
    enum reach reach = depth < depth_max && tracked_count < tracked_max ? reach_of(id, number) : reach_none;
    // With SIGINT a shell waits for its child by itself, and then acts as in a terminal.
    bool holds = number != SIGINT;
    if (reach != reach_none && holds) stop_shell(id);
    else if (reach == reach_none && holds && depth > 0) track(id, role_child);
    if (reach == reach_none || !holds) kill(id, number);
    DIR *processes = reach == reach_none ? NULL : opendir("/proc");
    if (processes == NULL) return;
    for (struct dirent *entry; (entry = readdir(processes)) != NULL;) {
        pid_t child = atoi(entry->d_name);
        struct status status = child > 1 ? status_of(child) : (struct status){0};
        if (status.parent != id || status.state == 'Z') continue;
        // A script's background jobs ignore SIGQUIT.
        if (reach == reach_foreground && has(status.ignored, SIGQUIT)) continue;
        // A filter that died now would break the pipe of the program that is saving.
        ino_t pipe = input_pipe(child);
        if (pipe != 0 && pipe != input_pipe(id) && !has(status.caught, number) && !runs(child, wrappers)) {
            if (holds) track(child, role_filter);
        } else {
            pass(child, number, depth + 1);
        }
    }
    closedir(processes);
}

void signal_through_shells(pid_t program, int number, uint64_t grace_ms) {
    if (grace_ms == 0 && number != SIGINT) {
        kill(program, number);
        return;
    }
    if (number != SIGINT && pending_signal == 0) pending_signal = number;
    pass(program, number, 0);
    if (tracked_count == 0) pending_signal = 0;
}

bool are_shells_waiting(void) {
    if (tracked_count == 0) return false;
    bool has_child = false, is_success = true, has_filter = false;
    for (int index = 0; index < tracked_count; index++) {
        struct status status = status_of(tracked[index].id);
        bool is_running = status.state != 0 && status.state != 'Z';
        if (tracked[index].role == role_filter) has_filter = has_filter || is_running;
        if (tracked[index].role != role_child) continue;
        if (is_running) return true;
        has_child = true;
        is_success = is_success && status.state == 'Z' && status.exit_status == 0;
    }
    if (filter_deadline == 0) filter_deadline = now_ms() + filter_wait_ms;
    if (has_filter && has_child && now_ms() < filter_deadline) return true;
    // The outermost shell comes last, since its exit ends the container.
    for (int index = tracked_count - 1; index >= 0; index--) {
        if (tracked[index].role == role_child) continue;
        kill(tracked[index].id, pending_signal);
        kill(tracked[index].id, SIGCONT);
    }
    forget_shells();
    has_succeeded = has_child && is_success;
    return false;
}

bool have_children_succeeded(void) { return has_succeeded; }

void forget_shells(void) {
    tracked_count = pending_signal = 0;
    filter_deadline = 0;
    has_succeeded = false;
}
