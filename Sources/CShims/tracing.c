#define _GNU_SOURCE
#include "CShims.h"
#include <errno.h>
#include <signal.h>
#include <sys/ptrace.h>
#include <sys/wait.h>

int magpie_trace(pid_t pid, int stops_before_exit) {
    return (int)ptrace(PTRACE_SEIZE, pid, 0L, stops_before_exit ? (long)PTRACE_O_TRACEEXIT : 0L);
}

// Source: ptrace(2), "Signal injection and suppression" and "Group-stop".
int magpie_await_traced_exit(pid_t pid) {
    for (;;) {
        siginfo_t info = {0};
        if (waitid(P_PID, (id_t)pid, &info, WEXITED | WSTOPPED | WNOWAIT | __WALL) != 0) {
            if (errno == EINTR) continue;
            return -1;
        }
        if (info.si_code == CLD_EXITED) return info.si_status;
        if (info.si_code == CLD_KILLED || info.si_code == CLD_DUMPED) return 128 + info.si_status;
        long event = info.si_status >> 8, signal = info.si_status & 0xff;
        if (event == PTRACE_EVENT_EXIT) {
            unsigned long status;
            if (ptrace(PTRACE_GETEVENTMSG, pid, 0L, &status) != 0) continue;
            return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
        }
        if (event == 0) ptrace(PTRACE_CONT, pid, 0L, signal);
        else ptrace(signal == SIGTRAP ? PTRACE_CONT : PTRACE_LISTEN, pid, 0L, 0L);
    }
}
