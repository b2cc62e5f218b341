// What a Slurm job's supervisor needs and Swift cannot do: code after fork, and a signal handler.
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

static int take_streams(const int streams[stream_count]) {
    // Copies first, since one may have the number that another is to get.
    int copies[stream_count];
    int count = streams[stream_count - 1] < 0 ? stream_count - 1 : stream_count;
    for (int index = 0; index < count; index++)
        if ((copies[index] = fcntl(streams[index], F_DUPFD_CLOEXEC, stream_count)) < 0) return -1;
    for (int index = 0; index < count; index++)
        if (dup2(copies[index], index) < 0) return -1;
    return 0;
}

static void lead(enum magpie_job_group group) {
    if (group == magpie_own_session) setsid();
    else if (group != magpie_same_group) setpgid(0, 0);
    if (group == magpie_foreground_group) tcsetpgrp(STDIN_FILENO, getpid());
}

static void set_soft_limit(int resource, uint64_t wanted) {
    struct rlimit limit;
    if (getrlimit(resource, &limit) != 0) return;
    limit.rlim_cur = wanted < limit.rlim_max ? wanted : limit.rlim_max;
    setrlimit(resource, &limit);
}

pid_t magpie_start_job_process(char *const argv[], char *const envp[], const int streams[4],
                               enum magpie_job_group group, const int *resources, const uint64_t *limits,
                               size_t limit_count) {
    size_t count = 0;
    while (envp[count] != NULL) count++;
    char own_id[32], **variables = calloc(count + 2, sizeof *variables);
    int report[2];
    if (variables == NULL || pipe2(report, O_CLOEXEC) != 0) {
        free(variables);
        return -1;
    }
    memcpy(variables, envp, count * sizeof *variables);
    variables[count] = own_id;
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    pid_t child = fork();
    int failure = child < 0 ? errno : 0;
    if (child == 0) {
        int reporting = fcntl(report[1], F_DUPFD_CLOEXEC, stream_count);
        if (take_streams(streams) == 0) {
            lead(group);
            snprintf(own_id, sizeof own_id, "SLURM_TASK_PID=%d", getpid());
            for (size_t index = 0; index < limit_count; index++) set_soft_limit(resources[index], limits[index]);
            for (int number = 1; number < NSIG; number++) signal(number, SIG_DFL);
            sigprocmask(SIG_UNBLOCK, &all, NULL);
            environ = variables;
            execvp(argv[0], argv);
        }
        failure = errno;
        _exit(write(reporting, &failure, sizeof failure) < 0 ? 126 : 127);
    }
    close(report[1]);
    if (child > 0 && read(report[0], &failure, sizeof failure) > 0) waitpid(child, NULL, 0);
    close(report[0]);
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
    // Dispatch's threads block all signals.
    pthread_sigmask(SIG_UNBLOCK, &set, NULL);
    return caught[0];
}

void magpie_adopt_orphans(void) { prctl(PR_SET_CHILD_SUBREAPER, 1); }
