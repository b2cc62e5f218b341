// Starts the client's ssh. Swift can run no code between fork and exec.
#define _GNU_SOURCE
#include <signal.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "CShims.h"

pid_t magpie_start_companion(char *const argv[], int link, int errors, int keeps_terminal) {
    sigset_t mask, before;
    sigfillset(&mask);
    pthread_sigmask(SIG_SETMASK, &mask, &before);
    pid_t parent = getpid(), child = fork();
    if (child != 0) {
        pthread_sigmask(SIG_SETMASK, &before, NULL);
        return child;
    }
    for (int number = 1; number < NSIG; number++) signal(number, SIG_DFL);
    sigemptyset(&mask);
    if (keeps_terminal) {
        // Both, since ssh sets handlers when it shares a connection, and a shell may clear the mask.
        const int shared[] = {SIGINT, SIGQUIT, SIGHUP, SIGTERM};
        for (size_t index = 0; index < sizeof shared / sizeof *shared; index++) {
            signal(shared[index], SIG_IGN);
            sigaddset(&mask, shared[index]);
        }
    } else {
        setsid();
    }
    prctl(PR_SET_PDEATHSIG, SIGALRM);
    sigprocmask(SIG_SETMASK, &mask, NULL);
    if (getppid() == parent && dup2(link, 0) >= 0 && dup2(link, 1) >= 0 && dup2(errors, 2) >= 0)
        execvp(argv[0], argv);
    _exit(magpie_companion_not_started);
}
