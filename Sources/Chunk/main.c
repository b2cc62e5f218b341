// Runs the members of an array's chunk one after another, inside the chunk's container.
//
//     magpie-chunk MEMBERS PROGRAM ARGS…
//     magpie-chunk --parent GRACE_MS PROGRAM ARGS…
//
// MEMBERS is a file of settings, indices and entries (members.c). The members' output and results go
// to standard output in frames (frames.c). A single member replaces this process and gets no frames.
// The second form runs the program of any other task, or such a single member (parent.c).
//
// Signals from the daemon go to the current member, and after the stop signal no member starts. The
// exit code is 0 if all members succeeded, 128 plus the signal if the chunk was stopped, 125 after an
// error of this program, and otherwise 1.
//
// The program is linked statically, since an image need not have a C library. For that reason it is
// also, under other names, the two programs that a task with a launcher needs (ranks.h).
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "frames.h"
#include "leftovers.h"
#include "members.h"
#include "parent.h"
#include "process.h"
#include "ranks.h"
#include "results.h"
#include "shells.h"
#include "system.h"

struct member {
    pid_t process;
    int code;  // -1 while it runs
    enum cause cause;
    uint64_t started, stop_at, kill_at;
    bool has_timed_out;
    int pipes[2][2];  // of standard output and standard error
};

// `TaskSpec.timeLimitFile`; an older daemon mounts none.
static const char time_limit_file[] = "/dev/.magpie-time-limit";
enum { time_limit_look_ms = 1000 };

static struct settings settings;
static int signals;
static bool is_stopped;
static uint64_t memory_kills;

static void take_over_signals(void) {
    sigset_t all, before;
    sigfillset(&all);
    signal(SIGCHLD, SIG_DFL);
    sigprocmask(SIG_BLOCK, &all, &before);
    prepare_programs(&before);
    signals = signalfd(-1, &all, SFD_NONBLOCK | SFD_CLOEXEC);
    if (signals < 0) die("receive signals");
}

// Reaps the member if it has ended, and its orphans.
static void reap(struct member *member) {
    int status;
    for (pid_t child; member->code < 0 && (child = waitpid(-1, &status, WNOHANG)) > 0;)
        if (child == member->process)
            member->code = WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
}

// Handles the pending signals; `member` is NULL between members.
static void handle_signals(struct member *member) {
    struct signalfd_siginfo received[16];
    ssize_t size = read(signals, received, sizeof received);
    if (member != NULL) reap(member);
    for (int index = 0; index < size / (ssize_t)sizeof *received; index++) {
        int number = (int)received[index].ssi_signo;
        // Ignore signals from members. The daemon is outside the container, so its PID reads as 0.
        pid_t sender = (pid_t)received[index].ssi_pid;
        if (sender != 0 && sender != getppid()) continue;
        // A queued SIGURG is the daemon's out-of-memory report; users' signals are not queued.
        if (number == SIGURG && received[index].ssi_code == SI_QUEUE) {
            if (member == NULL || member->code >= 0) continue;
            kill(-member->process, SIGKILL);
            kill(member->process, SIGKILL);
            if (member->cause == cause_exited) member->cause = cause_out_of_memory;
            continue;
        }
        if (number == settings.stop_signal) is_stopped = true;
        if (member == NULL || member->code >= 0) continue;
        bool stops = number == settings.stop_signal || number == SIGINT || number == SIGTERM || number == SIGHUP;
        if (stops) signal_through_shells(member->process, number, settings.grace_ms);
        else kill(member->process, number);
        if (number != settings.stop_signal) continue;
        if (member->cause == cause_exited) member->cause = cause_stopped;
        // Log the summary now: the container is killed if the member outlasts the grace period.
        log_summary();
    }
}

// Sets the member's deadline by the limit in force, which a user may change at any time.
static void read_time_limit(struct member *member) {
    char text[32];
    read_text(time_limit_file, text, sizeof text);
    if (text[0] != 0) settings.timeout_ms = strtoull(text, NULL, 10);
    member->stop_at = settings.timeout_ms > 0 ? member->started + settings.timeout_ms : UINT64_MAX;
}

// Sends the signals that the member's timeout calls for; returns when to call it again.
static uint64_t enforce_timeout(struct member *member) {
    static uint64_t next_look;
    uint64_t now = now_ms();
    if (!member->has_timed_out && (now >= next_look || now >= member->stop_at)) {
        read_time_limit(member);
        next_look = now + time_limit_look_ms;
    }
    // Reap first: the member may have exited in time while this process was blocked on the log.
    if (now >= member->stop_at) reap(member);
    if (member->code >= 0) return now;
    if (now >= member->stop_at) {
        signal_through_shells(member->process, settings.stop_signal, settings.grace_ms);
        if (member->cause == cause_exited) member->cause = cause_timed_out;
        member->has_timed_out = true;
        member->stop_at = UINT64_MAX;
        member->kill_at = now + settings.grace_ms;
    } else if (now >= member->kill_at) {
        kill(member->process, SIGKILL);
        member->kill_at = UINT64_MAX;
    }
    if (member->has_timed_out) return member->kill_at;
    return member->stop_at < next_look ? member->stop_at : next_look;
}

// Reads a pipe once and logs the output; returns the byte count.
static int forward(const struct member *member, int which) {
    static char bytes[output_size_max];
    ssize_t size = read(member->pipes[which][0], bytes, sizeof bytes);
    if (size <= 0) return 0;
    log_output(which == 0 ? stream_output : stream_errors, bytes, (size_t)size);
    return (int)size;
}

// Handles the next output or signal, waiting until `due` at most.
static void serve(struct member *member, uint64_t due) {
    uint64_t flush_due = log_flush_if_due(), now = now_ms();
    if (flush_due < due) due = flush_due;
    if (are_shells_waiting() && now + shell_look_ms < due) due = now + shell_look_ms;
    int wait_ms = due <= now ? 0 : due - now > INT_MAX ? INT_MAX : (int)(due - now);
    struct pollfd polled[] = {
        {member->pipes[0][0], POLLIN, 0}, {member->pipes[1][0], POLLIN, 0}, {signals, POLLIN, 0}};
    if (poll(polled, 3, wait_ms) < 0 && errno != EINTR) die("wait for a member");
    for (int which = 0; which < 2; which++)
        if (polled[which].revents != 0) forward(member, which);
    if (polled[2].revents != 0) handle_signals(member);
}

// Waits for a member's leftover processes; this never changes the member's result.
static void wait_for_leftovers(struct member *member) {
    if (member->cause != cause_exited || member->code > 128 || !has_live_children()) return;
    struct leftovers leftovers = watch_leftovers(member->process, settings.grace_ms);
    while (is_worth_waiting(&leftovers) && !is_stopped && now_ms() < member->stop_at)
        for (uint64_t due = now_ms() + leftover_look_ms; now_ms() < due;) serve(member, due);
    note_writer(&leftovers);
}

// Makes new pipes, so that an earlier member's processes can't write into this one's output.
//
// This process keeps the write ends open, so that the member's exit wakes it only once.
static void open_pipes(struct member *member) {
    for (int which = 0; which < 2; which++) {
        if (pipe2(member->pipes[which], O_CLOEXEC) != 0) die("create a pipe");
        fcntl(member->pipes[which][0], F_SETFL, O_NONBLOCK);
        // Let a member that changes its user still open /dev/stdout.
        fchmod(member->pipes[which][1], 0666);
    }
}

// Logs what is in the pipes at this moment, and closes them.
static void close_pipes(const struct member *member) {
    for (int which = 0; which < 2; which++) {
        int left = 0;
        ioctl(member->pipes[which][0], FIONREAD, &left);
        for (int size; left > 0 && (size = forward(member, which)) > 0;) left -= size;
        close(member->pipes[which][0]);
        close(member->pipes[which][1]);
    }
}

// Runs the current member to its end; returns whether it succeeded.
static bool run_member(char **command) {
    struct member member = {.code = -1, .stop_at = UINT64_MAX, .kill_at = UINT64_MAX};
    struct failure failure;
    open_pipes(&member);
    log_start();
    member.started = now_ms();
    if (settings.timeout_ms > 0) member.stop_at = member.started + settings.timeout_ms;
    member.process = start_program(command, member.pipes[0][1], member.pipes[1][1], &failure);
    if (member.process < 0) {
        log_output(stream_errors, failure.message, strlen(failure.message));
        member.code = failure.code;
    } else {
        while (member.code < 0) serve(&member, enforce_timeout(&member));
        forget_shells();
        wait_for_leftovers(&member);
        end_leftovers(member.process);
    }
    close_pipes(&member);
    uint64_t kills_before = memory_kills;
    memory_kills = memory_kill_count();
    if (member.code != 0 && member.cause == cause_exited && memory_kills > kills_before)
        member.cause = cause_out_of_memory;
    log_end(member.code, member.cause);
    return member.code == 0 && member.cause == cause_exited;
}

static int run_members(char **command) {
    take_over_signals();
    memory_kills = memory_kill_count();
    watch_folder(settings.work_folder, settings.patterns);
    static uint32_t idle_members[member_count_max];
    int success_count = 0, idle_count = 0;
    bool has_results = false;
    for (int position = 0; position < settings.member_count; position++) {
        handle_signals(NULL);
        if (is_stopped) break;
        uint32_t index = next_member();
        bool is_success = run_member(command);
        enum result result = look_for_results(position == 0 || position == settings.member_count - 1);
        success_count += is_success;
        has_results = has_results || result == result_found;
        if (is_success && result == result_none) idle_members[idle_count++] = index;
    }
    // Report members without results only if another had some. Otherwise the results may be behind
    // a symlink, which the runner checks.
    for (int place = 0; has_results && place < idle_count; place++) note_no_result(idle_members[place]);
    log_summary();
    if (success_count == settings.member_count) return 0;
    return is_stopped ? 128 + settings.stop_signal : 1;
}

int main(int argc, char **argv) {
    if (argc == 2 && strcmp(argv[0], RANK_FOLDER "/magpie-idle") == 0) return run_idle(atoi(argv[1]));
    if (argc > 0 && strcmp(basename(argv[0]), "magpie-rsh") == 0) return run_remote_shell(argv + 1);
    if (argc < 3) {
        fputs("usage: magpie-chunk MEMBERS PROGRAM ARGS...\n", stderr);
        return 125;
    }
    remember_task_input();
    if (strcmp(argv[1], "--parent") == 0 && argc > 3)
        return run_as_parent(argv + 3, strtoull(argv[2], NULL, 10), argv);
    char **command = argv + 2;
    settings = open_members(argv[1], command);
    if (settings.member_count > 1) return run_members(command);
    struct failure failure;
    next_member();
    become_program(command, &failure);
    fputs(failure.message, stderr);
    return failure.code;
}
