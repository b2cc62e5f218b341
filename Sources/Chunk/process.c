#define _GNU_SOURCE
#include "process.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "system.h"

// Members get a higher OOM score, so that the kernel kills even a small member before this process.
// The lead equals `BundleWriter.memberOOMScoreLead`.
enum { oom_score_lead = 100, oom_score_max = 1000 };

static const char oom_score_path[] = "/proc/self/oom_score_adj";
static char member_oom_score[16];
static sigset_t member_mask;

static bool fail(struct failure *failure, int code, const char *program, const char *reason) {
    failure->code = code;
    snprintf(failure->message, sizeof failure->message, "%.400s: %.200s\n", program, reason);
    return false;
}

static void explain(struct failure *failure, const char *path, int error) {
    fail(failure, 126, path,
         error == ENOENT    ? "its interpreter or dynamic loader is not in the container"
         : error == ENOEXEC ? "not an executable for this machine (exec format error)"
                            : strerror(error));
}

// Whether a path is executable; the first existing path that is not is stored in `failure`.
static bool is_executable(const char *path, struct failure *failure) {
    struct stat status;
    if (stat(path, &status) != 0) return false;
    if (S_ISREG(status.st_mode) && access(path, X_OK) == 0) return true;
    if (failure->code != 0) return false;
    return fail(failure, 126, path,
                "cannot be executed (no execute permission, a directory, or a noexec mount)");
}

// Looks for a program as the runner does for a task; `path` has room for PATH_MAX bytes.
static bool find(const char *program, char *path, struct failure *failure) {
    failure->code = 0;
    if (strchr(program, '/') != NULL) {
        if (snprintf(path, PATH_MAX, "%s", program) < PATH_MAX && is_executable(path, failure))
            return true;
    } else if (program[0] != 0) {
        for (const char *rest = getenv("PATH"); rest != NULL && *rest != 0; rest += *rest == ':') {
            int size = (int)strcspn(rest, ":");
            if (size > 0 && snprintf(path, PATH_MAX, "%.*s/%s", size, rest, program) < PATH_MAX &&
                is_executable(path, failure))
                return true;
            rest += size;
        }
    }
    if (failure->code != 0) return false;
    return fail(failure, 127, program, "command not found in the container");
}

void prepare_programs(const sigset_t *mask) {
    member_mask = *mask;
    // Orphans become children of this process, also those that have left their process group.
    if (prctl(PR_SET_CHILD_SUBREAPER, 1) != 0) die("become a subreaper");
    int null = open("/dev/null", O_RDONLY);
    if (null < 0 || dup2(null, STDIN_FILENO) < 0) die("open /dev/null");
    if (null != STDIN_FILENO) close(null);
    read_text(oom_score_path, member_oom_score, sizeof member_oom_score);
    int score = atoi(member_oom_score) + oom_score_lead;
    snprintf(member_oom_score, sizeof member_oom_score, "%d",
             score < oom_score_max ? score : oom_score_max);
}

// The child of `vfork`, which shares this process's memory; returns only after a failure.
static void enter(const char *path, char **command, int output, int errors) {
    if (setpgid(0, 0) != 0 || dup2(output, STDOUT_FILENO) < 0 || dup2(errors, STDERR_FILENO) < 0)
        return;
    int score = open(oom_score_path, O_WRONLY | O_CLOEXEC);
    // Ignore failure: the member must run even if its OOM score can't be set.
    if (score >= 0) (void)!write(score, member_oom_score, strlen(member_oom_score));
    sigprocmask(SIG_SETMASK, &member_mask, NULL);
    execv(path, command);
}

pid_t start_program(char **command, int output, int errors, struct failure *failure) {
    static char path[PATH_MAX];
    static volatile int error;
    if (!find(command[0], path, failure)) return -1;
    error = 0;
    pid_t child = vfork();
    if (child == 0) {
        enter(path, command, output, errors);
        error = errno;
        _exit(126);
    }
    if (child < 0) {
        fail(failure, 125, "could not start a process", strerror(errno));
    } else if (error != 0) {
        waitpid(child, NULL, 0);
        explain(failure, path, error);
        return -1;
    }
    return child;
}

void become_program(char **command, struct failure *failure) {
    static char path[PATH_MAX];
    if (!find(command[0], path, failure)) return;
    execv(path, command);
    explain(failure, path, errno);
}

static pid_t parent_of(pid_t process) {
    char path[32], text[256];
    snprintf(path, sizeof path, "/proc/%d/stat", process);
    read_text(path, text, sizeof text);
    // "PID (NAME) STATE PARENT ...", where the name may hold any character.
    const char *name_end = strrchr(text, ')');
    return name_end != NULL && strlen(name_end) > 4 ? atoi(name_end + 4) : -1;
}

// Kills the children of this process and the groups that they lead; returns whether there was one.
static bool kill_children(void) {
    DIR *processes = opendir("/proc");
    if (processes == NULL) return false;
    bool has_killed = false;
    for (struct dirent *entry; (entry = readdir(processes)) != NULL;) {
        pid_t process = atoi(entry->d_name);
        if (process <= 1 || parent_of(process) != getpid()) continue;
        kill(-process, SIGKILL);
        if (kill(process, SIGKILL) == 0) has_killed = true;
    }
    closedir(processes);
    return has_killed;
}

bool has_live_children(void) {
    pid_t reaped;
    while ((reaped = waitpid(-1, NULL, WNOHANG | __WALL)) > 0) continue;
    return reaped == 0;
}

void end_leftovers(pid_t group) {
    if (!has_live_children()) return;
    kill(-group, SIGKILL);
    // Repeat, as each kill may orphan more processes. Unkillable ones end with the container.
    while (has_live_children() && kill_children()) waitpid(-1, NULL, __WALL);
}
