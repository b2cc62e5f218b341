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
// How much of a script is searched for a trap.
enum { script_lines_max = 10000 };

enum role {
    role_shell,       // stopped until its children have ended
    role_resumed,     // a shell that has got the signal, and may be running its EXIT trap
    role_child,       // has got the signal
    role_background,  // gets the signal after the children, whose saves may need it
    role_filter,      // runs on, or it would break the pipe of a program that is saving
    role_ended,
};

// A shell comes before its children.
static struct process {
    pid_t id, parent;
    enum role role;
    uint64_t filter_deadline;  // of a shell; 0 until only filters are left
} tracked[tracked_max];
static int tracked_count, pending_signal;
// Whether any process of the program had a handler when the signal came.
static bool may_save;
static enum { outcome_none, outcome_success, outcome_failure } outcome;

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

static bool is_alive(struct status status) { return status.state != 0 && status.state != 'Z'; }

// The next live child in a listing of /proc; after the last, closes the listing and returns 0.
static pid_t next_child(DIR *processes, pid_t parent) {
    if (processes == NULL) return 0;
    for (struct dirent *entry; (entry = readdir(processes)) != NULL;) {
        pid_t id = atoi(entry->d_name);
        struct status status = id > 1 ? status_of(id) : (struct status){0};
        if (status.parent == parent && is_alive(status)) return id;
    }
    closedir(processes);
    return 0;
}

// A version may follow the name, as in `ksh93`, or arguments, as in npm's process title.
static bool is_among(char *name, const char *const *names) {
    size_t size = strspn(name, "abcdefghijklmnopqrstuvwxyz");
    if (strchr(" \n", name[size + strspn(name + size, "-.0123456789")]) == NULL) return false;
    name[size] = 0;
    while (*names != NULL && strcmp(*names, name) != 0) names++;
    return *names != NULL;
}

// Goes by the name of the process, since its executable may be an interpreter.
static bool is_named(pid_t id, const char *const *names) {
    char path[32], name[32];
    snprintf(path, sizeof path, "/proc/%d/comm", id);
    read_text(path, name, sizeof name);
    return is_among(name, names);
}

enum kind { kind_program, kind_shell, kind_wrapper, kind_forwarder };

static enum kind kind_of(pid_t id) {
    static const char *const shells[] = {"sh", "bash", "dash", "ash", "busybox", "zsh", "ksh", "mksh", "csh", "tcsh", "fish", NULL};
    // These pass no signal on: make only cleans up and dies, and time leaves SIGINT to the terminal.
    static const char *const wrappers[] = {"make", "gmake", "time", "flock", "xargs", NULL};
    // These pass it to their command, and exit as soon as a shell has died of it.
    static const char *const forwarders[] = {"uv", "pixi", "micromamba", "npm", "timeout", NULL};
    char path[32], name[PATH_MAX] = "";
    snprintf(path, sizeof path, "/proc/%d/exe", id);
    if (readlink(path, name, sizeof name - 1) <= 0) return kind_program;
    if (is_among(basename(name), shells)) return kind_shell;
    if (is_among(basename(name), wrappers)) return kind_wrapper;
    return is_named(id, forwarders) ? kind_forwarder : kind_program;
}

// With an EXIT trap, bash catches every fatal signal, which hides whether it has other traps.
static bool has_exit_trap(struct status status) { return has(status.caught, SIGVTALRM) && has(status.caught, SIGXFSZ); }

// Whether a line of bash's command or script has `trap`, and later the name of the signal.
static bool mentions_trap(pid_t id, int number) {
    static const char *const names[NSIG] = {[SIGHUP] = "HUP", [SIGTERM] = "TERM", [SIGUSR1] = "USR1", [SIGUSR2] = "USR2"};
    bool is_found = false;
    for (int source = 0; source < 2 && names[number] != NULL; source++) {
        char path[32], line[4096];
        struct stat about;
        snprintf(path, sizeof path, "/proc/%d/%s", id, source == 0 ? "cmdline" : "fd/255");
        FILE *file = stat(path, &about) == 0 && S_ISREG(about.st_mode) ? fopen(path, "re") : NULL;
        if (file == NULL) continue;
        // The words of a command line end with NUL, so the whole buffer is searched.
        for (int count = 0; count < script_lines_max && fgets(memset(line, 0, sizeof line), sizeof line, file); count++) {
            char *trap = line[strspn(line, " \t")] == '#' ? NULL : memmem(line, sizeof line, "trap ", 5);
            // The options of `kill` do not count: -TERM, -SIGTERM and -s TERM.
            for (char *name = trap; name != NULL && (name = strstr(name + 1, names[number])) != NULL;)
                is_found = is_found || memchr(name - 4, '-', 4) == NULL;
        }
        fclose(file);
    }
    return is_found;
}

// Whether a signal that is meant for a process should go to its children.
static bool is_transparent(pid_t id, int number, int depth) {
    struct status status = status_of(id);
    enum kind kind = depth < depth_max ? kind_of(id) : kind_program;
    if (kind == kind_wrapper) return number == SIGINT || !has(status.ignored, number);
    if (kind == kind_program || has(status.ignored, number)) return false;
    // Shells always catch SIGINT, and expect the terminal to send it to their children.
    if (kind == kind_shell) return number == SIGINT || !has(status.caught, number) || has_exit_trap(status);
    bool needs_help = !has(status.caught, number);
    DIR *processes = opendir("/proc");
    for (pid_t child; (child = next_child(processes, id)) != 0;)
        needs_help = needs_help || is_transparent(child, number, depth + 1);
    return needs_help;
}

// Whether a signal that is meant for a process would reach a handler.
static bool reaches_handler(pid_t id, int number, int depth) {
    bool catches = has(status_of(id).caught, number);
    if (!is_transparent(id, number, depth)) return catches;
    bool is_found = catches && number == SIGINT;
    DIR *processes = opendir("/proc");
    for (pid_t child; (child = next_child(processes, id)) != 0;)
        is_found = is_found || reaches_handler(child, number, depth + 1);
    return is_found;
}

static ino_t pipe_at(pid_t id, int descriptor) {
    char link[32];
    struct stat file;
    snprintf(link, sizeof link, "/proc/%d/fd/%d", id, descriptor);
    return stat(link, &file) == 0 && S_ISFIFO(file.st_mode) ? file.st_ino : 0;
}

// A shell that reads a pipe may be a filter, as in `train | while read`, or the job itself, as in
// `yes | bash job.sh`. It counts as a filter if only processes outside it may save.
static bool is_filter(pid_t id, pid_t parent, int number, int depth) {
    ino_t pipe = pipe_at(id, STDIN_FILENO);
    if (pipe == 0 || pipe == pipe_at(parent, STDIN_FILENO) || reaches_handler(id, number, depth)) return false;
    return may_save || !is_transparent(id, number, depth);
}

// Returns false if the table is full.
static bool track(pid_t id, enum role role) {
    int index = 0;
    while (index < tracked_count && tracked[index].id != id) index++;
    if (index == tracked_max) return false;
    if (index == tracked_count) tracked_count++;
    tracked[index] = (struct process){.id = id, .parent = status_of(id).parent, .role = role};
    return true;
}

static bool is_halted(char state) { return state == 0 || state == 'T' || state == 'Z'; }

// Stops a shell, and waits briefly until it can fork no more.
static void stop_shell(pid_t id) {
    kill(id, SIGSTOP);
    for (int look = 0; look < 100 && !is_halted(status_of(id).state); look++) usleep(1000);
}

static void pass(pid_t id, int number, int depth) {
    // With SIGINT a shell waits for its child by itself, and then acts as in a terminal.
    bool holds = number != SIGINT;
    if (!is_transparent(id, number, depth) || (holds && !track(id, role_shell))) {
        if (holds && depth > 0) track(id, role_child);
        kill(id, number);
        return;
    }
    enum kind kind = kind_of(id);
    struct status status = status_of(id);
    if (holds) stop_shell(id);
    else if (kind != kind_forwarder || !has(status.caught, number)) kill(id, number);
    bool cleans_up = holds && kind == kind_shell && has_exit_trap(status);
    bool has_own_trap = cleans_up && mentions_trap(id, number);
    DIR *processes = opendir("/proc");
    for (pid_t child; (child = next_child(processes, id)) != 0;) {
        // A script's background jobs ignore SIGQUIT. Those without a handler are left to its traps.
        bool is_background = cleans_up && has(status_of(child).ignored, SIGQUIT);
        if (is_background && has_own_trap) continue;
        if (is_filter(child, id, number, depth + 1)) {
            if (holds) track(child, role_filter);
        } else if (!is_background) {
            pass(child, number, depth + 1);
        } else if (reaches_handler(child, number, depth + 1)) {
            track(child, role_background);
        }
    }
}

void signal_through_shells(pid_t program, int number, uint64_t grace_ms) {
    if (grace_ms == 0 && number != SIGINT) {
        kill(program, number);
        return;
    }
    if (number != SIGINT && pending_signal == 0) {
        pending_signal = number;
        outcome = outcome_none;
    }
    may_save = reaches_handler(program, number, 0);
    pass(program, number, 0);
    if (tracked_count == 0) pending_signal = 0;
}

// Notes the processes that have ended; returns whether a child still handles the signal.
static bool are_children_running(void) {
    bool is_running = false;
    for (struct process *each = tracked; each < tracked + tracked_count; each++) {
        struct status status = status_of(each->id);
        if (each->role == role_child && is_alive(status)) is_running = true;
        if (is_alive(status)) continue;
        if (each->role == role_child && outcome != outcome_failure)
            outcome = status.state == 'Z' && status.exit_status == 0 ? outcome_success : outcome_failure;
        each->role = role_ended;
    }
    return is_running;
}

// Whether a shell is still stopped, and the signal is not yet pending for it.
static bool awaits_signal(pid_t id) {
    char path[32], text[4096];
    snprintf(path, sizeof path, "/proc/%d/status", id);
    read_text(path, text, sizeof text);
    const char *mask = strstr(text, "\nShdPnd:");
    if (mask != NULL && has(strtoull(mask + strlen("\nShdPnd:"), NULL, 16), pending_signal)) return false;
    return status_of(id).state == 'T';
}

// A forwarder delivers the signal itself: if pixi saw the shell's exit first, it would run its next command.
static void resume(struct process *shell) {
    bool is_forwarded = false;
    for (struct process *each = tracked; each < shell; each++) {
        if (each->id != shell->parent || each->role != role_shell) continue;
        if (kind_of(each->id) != kind_forwarder || !has(status_of(each->id).caught, pending_signal)) continue;
        // timeout signals its whole process group, so an inner shell could get the signal twice.
        if (is_named(each->id, (const char *const[]){"timeout", NULL})) continue;
        resume(each);
        for (int look = 0; look < 1000 && awaits_signal(shell->id); look++) usleep(1000);
        is_forwarded = !awaits_signal(shell->id);
    }
    if (!is_forwarded) kill(shell->id, pending_signal);
    kill(shell->id, SIGCONT);
    shell->role = role_resumed;
}

// Signals and resumes a shell once the shells in it have ended, and its filters have had their time.
static void resume_if_due(struct process *shell) {
    bool has_filter = false;
    for (struct process *each = shell + 1; each < tracked + tracked_count; each++) {
        if (each->parent != shell->id || each->role == role_ended) continue;
        if (each->role != role_filter) return;
        has_filter = true;
    }
    if (shell->filter_deadline == 0) shell->filter_deadline = now_ms() + filter_wait_ms;
    if (has_filter && outcome != outcome_none && now_ms() < shell->filter_deadline) return;
    for (struct process *each = shell + 1; each < tracked + tracked_count; each++) {
        if (each->parent != shell->id || each->role != role_filter) continue;
        // After `exec > >(tee log)`, the EXIT trap still needs the filter.
        ino_t pipe = pipe_at(each->id, STDIN_FILENO);
        if (pipe != pipe_at(shell->id, STDOUT_FILENO) && pipe != pipe_at(shell->id, STDERR_FILENO))
            kill(each->id, pending_signal);
    }
    resume(shell);
}

bool are_shells_waiting(void) {
    if (tracked_count == 0) return false;
    if (are_children_running()) return true;
    for (int index = 0; index < tracked_count; index++)
        if (tracked[index].role == role_background) pass(tracked[index].id, pending_signal, 1);
    if (are_children_running()) return true;
    for (int index = 0; index < tracked_count; index++)
        if (tracked[index].role == role_shell) resume_if_due(&tracked[index]);
    for (int index = 0; index < tracked_count; index++)
        if (tracked[index].role == role_shell) return true;
    tracked_count = pending_signal = 0;
    return false;
}

bool have_children_succeeded(void) { return tracked_count == 0 && outcome == outcome_success; }

void forget_shells(void) {
    tracked_count = pending_signal = 0;
    outcome = outcome_none;
}
