// The idle main process of a rank whose work is started by a launcher.
//
// It has no children. The first process of the container's PID namespace reaps all orphans.
#define _GNU_SOURCE
#include <signal.h>
#include <unistd.h>

#include "ranks.h"

enum { look_interval_us = 20 * 1000 };

int run_idle(int stop_signal) {
    sigset_t all;
    sigfillset(&all);
    sigprocmask(SIG_BLOCK, &all, NULL);
    // Wait for the daemon's signal: a sender outside the container has PID 0.
    siginfo_t received;
    while (sigwaitinfo(&all, &received) != stop_signal || received.si_pid != 0) {}
    // Go on only if the parent is the monitor (PID 0 in a container). Outside a container, kill(-1)
    // could hit the whole machine.
    if (getppid() != 0) return 0;
    // The container ends with this process, so give the other processes their grace period.
    kill(-1, stop_signal);
    while (kill(-1, 0) == 0) usleep(look_interval_us);
    return 0;
}
