// The program runs as it would without this parent: it leads a session, and has the same
// descriptors and signal mask. The daemon signals it directly, except to stop it.
// This process has no other child; the
// first process of the PID namespace reaps orphans.
#define _GNU_SOURCE
#include "parent.h"

#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "leftovers.h"
#include "process.h"
#include "shells.h"

// Whether this is the daemon's stop: sent from outside (PID 0), and queued, unlike users' signals.
static bool is_stop(const siginfo_t *received) {
    return received->si_signo == SIGURG && received->si_code == SI_QUEUE && received->si_pid == 0;
}

static bool awaits_stop(long milliseconds) {
    sigset_t urgent;
    sigemptyset(&urgent);
    sigaddset(&urgent, SIGURG);
    siginfo_t received;
    struct timespec time = {.tv_nsec = milliseconds * 1000 * 1000};
    return sigtimedwait(&urgent, &received, &time) > 0 && is_stop(&received);
}

static void wait_for_leftovers(pid_t program, uint64_t grace_ms) {
    struct leftovers leftovers = watch_leftovers(program, grace_ms);
    while (is_worth_waiting(&leftovers)) {
        if (!awaits_stop(leftover_look_ms)) continue;
        note_exit_before_stop();
        break;
    }
    note_writer(&leftovers);
}

int run_as_parent(char **command, uint64_t grace_ms, char **arguments) {
    sigset_t all, before;
    sigfillset(&all);
    sigprocmask(SIG_BLOCK, &all, &before);
    sighandler_t on_child = signal(SIGCHLD, SIG_DFL);
    // Slurm jobs skip processes of this name when they signal all, in older clients too.
    prctl(PR_SET_NAME, "magpie-idle");
    pid_t child = fork();
    // If the fork fails, the program replaces this process.
    if (child <= 0) {
        struct failure failure;
        setsid();
        signal(SIGCHLD, on_child);
        sigprocmask(SIG_SETMASK, &before, NULL);
        become_program(command, &failure);
        fputs(failure.message, stderr);
        return failure.code;
    }
    for (char **word = arguments + 1; *word != NULL; word++) memset(*word, 0, strlen(*word));
    close(STDIN_FILENO);
    bool is_stopped = false;
    int status;
    while (waitpid(child, &status, WNOHANG) != child) {
        siginfo_t received;
        struct timespec look = {.tv_nsec = shell_look_ms * 1000 * 1000};
        if (sigtimedwait(&all, &received, are_shells_waiting() ? &look : NULL) < 0) continue;
        is_stopped = is_stopped || is_stop(&received);
        // The daemon sends stop signals here, and others only until it has found the child.
        if (received.si_code == SI_USER && received.si_pid == 0)
            signal_through_shells(child, received.si_signo, grace_ms);
    }
    if (have_children_succeeded()) note_children_succeeded();
    if (WIFSIGNALED(status)) return 128 + WTERMSIG(status);
    if (is_stopped || awaits_stop(0)) note_open_files();
    else wait_for_leftovers(child, grace_ms);
    return WEXITSTATUS(status);
}
