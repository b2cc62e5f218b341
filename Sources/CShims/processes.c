// What Swift cannot do: code between vfork and exec, and a signal handler.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "CShims.h"

enum { stream_count = 4 };

static int take_streams(const struct magpie_launch *launch) {
    int sources[stream_count], null = -1;
    int count = launch->streams[stream_count - 1] < 0 ? stream_count - 1 : stream_count;
    for (int index = 0; index < count; index++) {
        int source = launch->streams[index];
        if (source < 0 && null < 0 && (null = open("/dev/null", O_RDWR | O_CLOEXEC)) < 0) return -1;
        if (source < 0) source = null;
        // Duplicate a source that the dup2 calls below would overwrite.
        sources[index] = source < count ? fcntl(source, F_DUPFD_CLOEXEC, count) : source;
        if (sources[index] < 0) return -1;
    }
    for (int index = 0; index < count; index++)
        if (dup2(sources[index], index) < 0) return -1;
    if (launch->closes_others) closefrom(count);
    return 0;
}

static void lead(enum magpie_group group) {
    if (group == magpie_own_session) setsid();
    else if (group != magpie_callers_group) setpgid(0, 0);
    if (group == magpie_foreground_group) tcsetpgrp(STDIN_FILENO, getpid());
}

static void set_soft_limit(struct magpie_limit wanted) {
    struct rlimit limit;
    if (getrlimit(wanted.resource, &limit) != 0) return;
    limit.rlim_cur = wanted.value < limit.rlim_max ? wanted.value : limit.rlim_max;
    setrlimit(wanted.resource, &limit);
}

// Reset all handlers before unblocking signals: a handler would run in the parent's memory.
static void reset_signals(enum magpie_ignored ignored) {
    sigset_t mask;
    sigemptyset(&mask);
    for (int number = 1; number < NSIG; number++) {
        bool was_ignored = signal(number, SIG_DFL) == SIG_IGN;
        bool is_kept_out = ignored == magpie_ignores_terminating &&
                           (number == SIGINT || number == SIGQUIT || number == SIGHUP || number == SIGTERM);
        if (is_kept_out || (was_ignored && ignored == magpie_ignores_as_caller)) signal(number, SIG_IGN);
        // Both ignore and block the signal: ssh may install a handler when it shares a connection,
        // and a shell may clear the mask.
        if (is_kept_out) sigaddset(&mask, number);
    }
    sigprocmask(SIG_SETMASK, &mask, NULL);
}

// Runs in the child, on the parent's memory, so it must not allocate or lock. Returns an errno.
__attribute__((noinline)) static int become(const struct magpie_launch *launch, const struct magpie_limit *limits,
                                            size_t limit_count, char **variables, char **last, pid_t parent) {
    if (take_streams(launch) != 0 || (launch->directory != NULL && chdir(launch->directory) != 0)) return errno;
    lead(launch->group);
    char own_id[64];
    if (launch->id_variable != NULL) snprintf(*last = own_id, sizeof own_id, "%s=%d", launch->id_variable, getpid());
    for (size_t index = 0; index < limit_count; index++) set_soft_limit(limits[index]);
    if (launch->death_signal != 0) {
        prctl(PR_SET_PDEATHSIG, launch->death_signal);
        if (getppid() != parent) return ESRCH;
    }
    reset_signals(launch->ignored);
    bool is_denied = false;
    for (char **path = launch->paths; *path != NULL; path++) {
        (launch->runs_scripts ? execvpe : execve)(*path, launch->arguments, variables);
        if (errno == EACCES) is_denied = true;
        else if (errno != ENOENT && errno != ENOTDIR && errno != ESTALE && errno != ENODEV && errno != ETIMEDOUT)
            return errno;
    }
    return is_denied ? EACCES : errno;
}

// Not posix_spawn, which sets neither limits nor a death signal; not fork, which copies a daemon's page tables.
pid_t magpie_start(const struct magpie_launch *launch, const struct magpie_limit *limits, size_t limit_count) {
    size_t count = 0;
    while (launch->environment[count] != NULL) count++;
    char **variables = calloc(count + 2, sizeof *variables);
    if (variables == NULL) return -1;
    memcpy(variables, launch->environment, count * sizeof *variables);
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    volatile int failure = 0;
    pid_t parent = getpid(), child = vfork();
    if (child == 0) {
        failure = become(launch, limits, limit_count, variables, &variables[count], parent);
        _exit(127);
    }
    if (child < 0) failure = errno;
    else if (failure != 0) waitpid(child, NULL, 0);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    free(variables);
    errno = failure;
    return failure == 0 ? child : -1;
}

static int caught[2];

static void note_signal(int number) {
    int before = errno;
    unsigned char byte = (unsigned char)number;
    (void)!write(caught[1], &byte, 1);
    errno = before;
}

int magpie_catch_signals(const int *numbers, size_t count) {
    if (pipe2(caught, O_CLOEXEC) != 0 || fcntl(caught[1], F_SETFL, O_NONBLOCK) != 0) return -1;
    struct sigaction action = {.sa_handler = note_signal, .sa_flags = SA_RESTART};
    sigset_t set;
    sigemptyset(&set);
    for (size_t index = 0; index < count; index++) {
        sigaction(numbers[index], &action, NULL);
        sigaddset(&set, numbers[index]);
    }
    // Unblock them here, since Dispatch's threads block all signals.
    pthread_sigmask(SIG_UNBLOCK, &set, NULL);
    return caught[0];
}

void magpie_adopt_orphans(void) { prctl(PR_SET_CHILD_SUBREAPER, 1); }
