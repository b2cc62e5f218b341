// Ends or freezes the containers of a node when its lease ends, even if the daemon hangs or died.
//
//     magpie-guard [--pause] SOCKET
//
// A kernel timer on CLOCK_BOOTTIME, which also runs while the machine sleeps, kills this process
// unless the daemon rearms it. Each container lives in a PID namespace whose first process is a
// child of this one and dies with it; the kernel then kills whatever else is in the namespace. So a
// guard that is killed, frozen or out of memory ends its containers too: it can only fail safe.
//
// With --pause it freezes its containers a second before the timer, kills those that it can't freeze,
// and only then stops the timer. A later deadline thaws nothing: each container needs a "resume".
//
// Requests are packets on a SOCK_SEQPACKET socket, each answered by one packet:
//
//     arm NANOSECONDS    the timer's instant on CLOCK_BOOTTIME      armed
//     open 1|0 [1|0 [N]] a namespace that dies with this process,   opened PID INODE
//          [UID GID]     or one that does not; with a private user
//                        namespace if the second is 1; its process
//                        IDs begin at N / 2^32 of their range;
//                        its root is UID and GID on the host
//     watch PID MONITOR  end the namespace when its monitor ends    watching
//     ping                                                          alive
//
// With --pause, "armed" is followed by the number of frozen containers, and there are these too:
//
//     mark PID FILE      create the file if it is killed unfrozen   noted
//     freezer PID FILE   its cgroup.freeze or freezer.state         noted
//     pause PID          freeze it now                              as for state
//     resume PID         thaw it, if the deadline is not near       as for state
//     state PID                                                     running | frozen NANOSECONDS
//
// Anything else, and what can't be done, is answered by "refused REASON". Without a client and
// without a namespace the guard ends by itself.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/audit.h>
#include <linux/capability.h>
#include <linux/filter.h>
#include <linux/mount.h>
#include <linux/seccomp.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

// The host IDs for private user namespaces: the first ID, IDs per range, and the number of ranges.
// The init process's PID picks the range, so two tasks share one only if those PIDs differ by a
// multiple of USERS_RANGES.
#define USERS_FIRST 0x40000000u
#define USERS_COUNT 0x10000u
#define USERS_RANGES 0x4000u
// No host ID was given for root, so root maps to the first ID of its range.
#define NO_ID UINT_MAX
// The most namespaces at a time; more are refused.
#define SANDBOXES_MAX 4096
// The PID at which the kernel restarts when process IDs wrap around.
#define PIDS_RESERVED 300
// The nice value of the guard, and of the first process of each namespace.
#define GUARD_NICE (-10)
// How long before the deadline containers are frozen, in nanoseconds; `PauseNews.lead` is the same.
#define PAUSE_LEAD 1000000000LL

struct sandbox {
    pid_t init;   // first process of the namespace, as seen from here
    int monitor;  // pidfd of the container's monitor, or -1
    // The remaining fields are used only with --pause.
    int freezer;             // cgroup freezer file, or -1 while the container can only be killed
    bool is_unified;         // whether `freezer` is a cgroup v2 file
    bool is_killed;
    long long frozen_since;  // on CLOCK_BOOTTIME, or 0
    char *mark;
};

static struct sandbox sandboxes[SANDBOXES_MAX];
static int count;
static timer_t timer;
static bool is_armed;
static int listener, client = -1, signals, nowhere;
// Fires when it is time to freeze; -1 without --pause.
static int pause_timer = -1;
static long long pause_time;

static int fail(const char *operation, const char *subject) {
    fprintf(stderr, "magpie-guard: could not %s %s: %s\n", operation, subject, strerror(errno));
    return 125;
}

// MARK: The first process of a namespace

// Permanently restricts init to waiting for children, so that a task gains nothing by ptracing it.
static bool lock_up(void) {
    struct sock_filter rules[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, arch)),
#if defined(__aarch64__)
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, AUDIT_ARCH_AARCH64, 0, 5),
#else
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, AUDIT_ARCH_X86_64, 0, 5),
#endif
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_wait4, 4, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_rt_sigtimedwait, 3, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_exit_group, 2, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_restart_syscall, 1, 0),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EPERM),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    struct sock_fprog program = {.len = sizeof rules / sizeof rules[0], .filter = rules};
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct none[2] = {{0}};
    return fchdir(nowhere) == 0 && chroot(".") == 0 && syscall(SYS_capset, &header, none) == 0 &&
           syscall(SYS_close_range, 0, ~0U, 0) == 0 && prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 &&
           prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program) == 0;
}

// Sets the namespace's next PID to a fraction of the range; if that fails, PIDs start at 2.
static void start_pids(uint32_t fraction) {
    char text[16] = {0};
    int limit = open("/proc/sys/kernel/pid_max", O_RDONLY | O_CLOEXEC);
    if (limit < 0 || read(limit, text, sizeof text - 1) <= 0 || atoi(text) <= PIDS_RESERVED) return;
    unsigned first = PIDS_RESERVED + (unsigned)((uint64_t)(atoi(text) - PIDS_RESERVED) * fraction >> 32);
    int length = snprintf(text, sizeof text, "%u", first - 1);
    int last = open("/proc/sys/kernel/ns_last_pid", O_WRONLY | O_CLOEXEC);
    if (last >= 0) (void)!write(last, text, (size_t)length);
}

// Runs a namespace's init, which drops all privileges and reaps orphans until killed.
static _Noreturn void be_init(int go, bool is_bound, uint32_t pids) {
    char byte;
    if (is_bound && prctl(PR_SET_PDEATHSIG, SIGKILL) != 0) _exit(1);
    if (pids != 0) start_pids(pids);
    // Tell the waiting guard that the parent-death signal is set.
    if (write(go, "", 1) != 1) _exit(1);
    prctl(PR_SET_NAME, "magpie-init");
    prctl(PR_SET_DUMPABLE, 0);
    // End of file means that the guard died before the parent-death signal was set.
    if (read(go, &byte, 1) != 1) _exit(1);
    if (!lock_up()) _exit(1);
    sigset_t child;
    sigemptyset(&child);
    sigaddset(&child, SIGCHLD);
    for (;;) {
        while (waitpid(-1, NULL, WNOHANG) > 0) {}
        sigwaitinfo(&child, NULL);
    }
}

static void forget(int index) {
    if (sandboxes[index].monitor >= 0) close(sandboxes[index].monitor);
    if (sandboxes[index].freezer >= 0) close(sandboxes[index].freezer);
    free(sandboxes[index].mark);
    sandboxes[index] = sandboxes[--count];
}

static struct sandbox *find(pid_t init) {
    for (int index = 0; index < count; index++)
        if (sandboxes[index].init == init) return &sandboxes[index];
    return NULL;
}

static void reap(void) {
    pid_t pid;
    while ((pid = waitpid(-1, NULL, WNOHANG)) > 0)
        for (int index = 0; index < count; index++)
            if (sandboxes[index].init == pid) {
                forget(index);
                break;
            }
}

// MARK: Pausing

static long long now(void) {
    struct timespec time;
    clock_gettime(CLOCK_BOOTTIME, &time);
    return time.tv_sec * 1000000000LL + time.tv_nsec;
}

// A timer's setting for an instant; 0 stops the timer.
static struct itimerspec at(long long nanoseconds) {
    return (struct itimerspec){.it_value = {.tv_sec = nanoseconds / 1000000000, .tv_nsec = nanoseconds % 1000000000}};
}

static bool set_freezer(const struct sandbox *sandbox, bool is_frozen) {
    const char *word = sandbox->is_unified ? (is_frozen ? "1" : "0") : (is_frozen ? "FROZEN" : "THAWED");
    return sandbox->freezer >= 0 && pwrite(sandbox->freezer, word, strlen(word), 0) == (ssize_t)strlen(word);
}

// Freezes a container, or else kills it. Does not wait for the frozen state: no user code runs
// after the write, and a process that hangs in the kernel, as on NFS, would never reach it.
static void freeze_or_kill(struct sandbox *sandbox) {
    if (sandbox->frozen_since != 0 || sandbox->is_killed) return;
    if (set_freezer(sandbox, true)) {
        sandbox->frozen_since = now();
        return;
    }
    kill(sandbox->init, SIGKILL);
    sandbox->is_killed = true;
    if (sandbox->mark != NULL) mknod(sandbox->mark, S_IFREG | 0600, 0);
}

static void pause_all(void) {
    for (int index = 0; index < count; index++) freeze_or_kill(&sandboxes[index]);
    struct itimerspec never = at(0);
    timer_settime(timer, 0, &never, NULL);
    timerfd_settime(pause_timer, 0, &never, NULL);
    is_armed = false;
}

// MARK: Requests

static void answer(const char *text) { send(client, text, strlen(text), MSG_NOSIGNAL); }

static void refuse(const char *operation) {
    char text[256];
    snprintf(text, sizeof text, "refused %s: %s", operation, strerror(errno));
    answer(text);
}

static void arm(long long nanoseconds) {
    struct itimerspec due = at(nanoseconds);
    if (nanoseconds <= 0) {
        errno = EINVAL;
        return refuse("arm");
    }
    // A deadline in the past kills the guard at once, as intended.
    if (timer_settime(timer, TIMER_ABSTIME, &due, NULL) != 0) return refuse("arm");
    is_armed = true;
    answer("armed");
}

static void arm_to_pause(long long nanoseconds) {
    struct itimerspec end = at(nanoseconds), start = at(nanoseconds - PAUSE_LEAD);
    if (nanoseconds <= now() + PAUSE_LEAD) {
        pause_all();
    } else if (timerfd_settime(pause_timer, TFD_TIMER_ABSTIME, &start, NULL) == 0 &&
               timer_settime(timer, TIMER_ABSTIME, &end, NULL) == 0) {
        pause_time = nanoseconds - PAUSE_LEAD;
        is_armed = true;
    } else {
        return refuse("arm");
    }
    int frozen = 0;
    for (int index = 0; index < count; index++) frozen += sandboxes[index].frozen_since != 0;
    char text[32];
    snprintf(text, sizeof text, "armed %d", frozen);
    answer(text);
}

// Carries out one of the requests that only --pause has.
static void control(const char *verb, pid_t init, const char *file) {
    struct sandbox *sandbox = find(init);
    if (sandbox == NULL || sandbox->is_killed) return answer("refused: no such namespace");
    if (strcmp(verb, "mark") == 0) {
        free(sandbox->mark);
        sandbox->mark = strdup(file);
        return sandbox->mark == NULL ? refuse("mark") : answer("noted");
    }
    if (strcmp(verb, "freezer") == 0) {
        if (sandbox->freezer < 0) {
            sandbox->freezer = open(file, O_WRONLY | O_CLOEXEC);
            sandbox->is_unified = strcmp(basename(file), "cgroup.freeze") == 0;
        }
        return sandbox->freezer < 0 ? refuse("freezer") : answer("noted");
    }
    if (strcmp(verb, "pause") == 0) {
        freeze_or_kill(sandbox);
    } else if (strcmp(verb, "resume") == 0) {
        if (is_armed && now() < pause_time && set_freezer(sandbox, false)) sandbox->frozen_since = 0;
    } else if (strcmp(verb, "state") != 0) {
        return answer("refused: unknown request");
    }
    char text[32];
    snprintf(text, sizeof text, "frozen %lld", sandbox->frozen_since);
    answer(sandbox->frozen_since == 0 ? "running" : text);
}

// Writes the UID or GID map of a user namespace.
static bool map_ids(pid_t init, const char *file, unsigned root) {
    unsigned range = (unsigned)init % USERS_RANGES;
    // A host ID cannot be mapped twice, so take the next range if this one has root's host ID.
    if ((root - USERS_FIRST) / USERS_COUNT == range) range = (range + 1) % USERS_RANGES;
    unsigned first = USERS_FIRST + range * USERS_COUNT;
    char text[64], path[64];
    int length = root == NO_ID ? snprintf(text, sizeof text, "0 %u %u", first, USERS_COUNT)
                               : snprintf(text, sizeof text, "0 %u 1\n1 %u %u", root, first + 1, USERS_COUNT - 1);
    snprintf(path, sizeof path, "/proc/%d/%s", init, file);
    int map = open(path, O_WRONLY | O_CLOEXEC);
    if (map < 0) return false;
    bool is_written = write(map, text, (size_t)length) == length;
    close(map);
    return is_written;
}

static void open_sandbox(bool is_bound, bool has_users, uint32_t pids, unsigned user, unsigned group) {
    if (is_bound && !is_armed) return answer("refused open: no lease");
    if (count == SANDBOXES_MAX) return answer("refused open: too many namespaces");
    int go[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, go) != 0) return refuse("open: socket");
    unsigned long flags = CLONE_NEWPID | SIGCHLD | (has_users ? CLONE_NEWUSER : 0);
    pid_t init = (pid_t)syscall(SYS_clone, flags, NULL, NULL, NULL, NULL);
    if (init == 0) {
        close(go[1]);
        be_init(go[0], is_bound, pids);
    }
    close(go[0]);
    if (init < 0) {
        close(go[1]);
        return refuse("open: clone");
    }
    sandboxes[count++] = (struct sandbox){.init = init, .monitor = -1, .freezer = -1};
    // Write the ID maps before letting init continue, since it then locks itself down.
    char byte;
    bool is_going = read(go[1], &byte, 1) == 1 &&
                    (!has_users || (map_ids(init, "uid_map", user) && map_ids(init, "gid_map", group))) &&
                    send(go[1], "", 1, MSG_NOSIGNAL) == 1;
    close(go[1]);
    char path[64], text[128];
    struct stat status;
    snprintf(path, sizeof path, "/proc/%d/ns/pid", init);
    if (!is_going || stat(path, &status) != 0) {
        kill(init, SIGKILL);
        return refuse("open: namespace");
    }
    snprintf(text, sizeof text, "opened %d %llu", init, (unsigned long long)status.st_ino);
    answer(text);
}

static void watch(pid_t init, pid_t monitor) {
    struct sandbox *sandbox = find(init);
    if (sandbox == NULL) return answer("refused watch: no such namespace");
    int descriptor = (int)syscall(SYS_pidfd_open, monitor, 0);
    if (descriptor < 0) return refuse("watch");
    if (sandbox->monitor >= 0) close(sandbox->monitor);
    sandbox->monitor = descriptor;
    answer("watching");
}

static void handle(char *text) {
    long long nanoseconds;
    int first, second = 0;
    unsigned pids = 0, user = NO_ID, group = NO_ID;
    char verb[16];
    if (sscanf(text, "arm %lld", &nanoseconds) == 1) (pause_timer < 0 ? arm : arm_to_pause)(nanoseconds);
    else if (sscanf(text, "open %d %d %u %u %u", &first, &second, &pids, &user, &group) >= 1)
        open_sandbox(first != 0, second != 0, pids, user, group);
    else if (sscanf(text, "watch %d %d", &first, &second) == 2) watch(first, second);
    else if (strcmp(text, "ping") == 0) answer("alive");
    else if (pause_timer >= 0 && sscanf(text, "%15s %d %n", verb, &first, &second) == 2)
        control(verb, first, text + second);
    else answer("refused: unknown request");
}

// Handles the daemon's disconnect: kills the containers that it had not finished creating.
static void hang_up(void) {
    for (int index = 0; index < count; index++)
        if (sandboxes[index].monitor < 0) kill(sandboxes[index].init, SIGKILL);
    close(client);
    client = -1;
}

// MARK: The loop

static void serve(void) {
    static struct pollfd polled[SANDBOXES_MAX + 4];
    for (;;) {
        if (client < 0 && count == 0) return;
        int number = 0;
        polled[number++] = (struct pollfd){.fd = signals, .events = POLLIN};
        polled[number++] = (struct pollfd){.fd = listener, .events = POLLIN};
        polled[number++] = (struct pollfd){.fd = client, .events = POLLIN};
        polled[number++] = (struct pollfd){.fd = pause_timer, .events = POLLIN};
        for (int index = 0; index < count; index++)
            polled[number++] = (struct pollfd){.fd = sandboxes[index].monitor, .events = POLLIN};
        if (poll(polled, (nfds_t)number, -1) < 0) continue;
        if (polled[3].revents != 0) pause_all();
        // Handle the monitors first: reaping reorders `sandboxes`.
        for (int index = 0; index < count; index++)
            if (polled[index + 4].revents != 0) {
                kill(sandboxes[index].init, SIGKILL);
                close(sandboxes[index].monitor);
                sandboxes[index].monitor = -1;
            }
        if (polled[0].revents != 0) {
            struct signalfd_siginfo info;
            if (read(signals, &info, sizeof info) < 0 && errno != EAGAIN) return;
            reap();
        }
        if (polled[2].revents != 0) {
            char text[PATH_MAX + 64];
            ssize_t length = recv(client, text, sizeof text - 1, MSG_DONTWAIT);
            if (length > 0) {
                text[length] = 0;
                handle(text);
            } else if (length == 0 || (errno != EAGAIN && errno != EINTR)) {
                hang_up();
            }
        }
        if (polled[1].revents != 0) {
            // Only one daemon can lock the data directory, so a new client replaces the old one.
            int next = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
            if (next >= 0) {
                if (client >= 0) hang_up();
                client = next;
            }
        }
    }
}

// All containers depend on the guard, so exempt it from the OOM killer and raise its descriptor
// limit (each container takes one). It must rearm its timer in time under any load, so raise its
// priority and lock its code in memory. Tasks do not descend from it and inherit none of this. Each
// step is skipped if it is not permitted.
static void be_lasting(void) {
    if (getpriority(PRIO_PROCESS, 0) > GUARD_NICE) setpriority(PRIO_PROCESS, 0, GUARD_NICE);
    mlockall(MCL_CURRENT | MCL_ONFAULT);
    struct rlimit files;
    if (getrlimit(RLIMIT_NOFILE, &files) == 0) {
        files.rlim_cur = files.rlim_max;
        setrlimit(RLIMIT_NOFILE, &files);
    }
    int score = open("/proc/self/oom_score_adj", O_WRONLY | O_CLOEXEC);
    if (score < 0) return;
    if (write(score, "-1000", 5) < 0) errno = 0;
    close(score);
}

// Creates an empty, detached tmpfs: a chroot into it has no parent directory to escape to.
static bool make_nowhere(void) {
    int context = (int)syscall(SYS_fsopen, "tmpfs", FSOPEN_CLOEXEC);
    if (context < 0) return false;
    if (syscall(SYS_fsconfig, context, FSCONFIG_SET_STRING, "size", "4k", 0) == 0 &&
        syscall(SYS_fsconfig, context, FSCONFIG_SET_STRING, "mode", "0111", 0) == 0 &&
        syscall(SYS_fsconfig, context, FSCONFIG_CMD_CREATE, NULL, NULL, 0) == 0)
        nowhere = (int)syscall(SYS_fsmount, context, FSMOUNT_CLOEXEC,
                               MOUNT_ATTR_RDONLY | MOUNT_ATTR_NOSUID | MOUNT_ATTR_NODEV |
                                   MOUNT_ATTR_NOEXEC);
    else
        nowhere = -1;
    close(context);
    return nowhere >= 0;
}

// Listens at a path of any length; one too long for sun_path is bound through /proc/self/fd.
static bool make_listener(const char *path) {
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    char above[PATH_MAX];
    const char *slash = strrchr(path, '/');
    if (strlen(path) < sizeof address.sun_path) {
        strcpy(address.sun_path, path);
    } else {
        int length = slash == NULL ? 0 : (int)(slash - path);
        errno = ENAMETOOLONG;
        if (length == 0 || length >= (int)sizeof above) return false;
        snprintf(above, sizeof above, "%.*s", length, path);
        int directory = open(above, O_PATH | O_DIRECTORY | O_CLOEXEC);
        if (directory < 0) return false;
        snprintf(address.sun_path, sizeof address.sun_path, "/proc/self/fd/%d%.64s", directory, slash);
    }
    unlink(path);
    listener = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
    return listener >= 0 && bind(listener, (struct sockaddr *)&address, sizeof address) == 0 &&
           listen(listener, 1) == 0;
}

static int prepare(const char *path) {
    umask(0177);
    if (!make_nowhere()) return fail("create an empty file system for", path);
    if (!make_listener(path)) return fail("listen on", path);
    // Daemonize; the parent's exit signals to the caller that the socket is ready.
    switch (fork()) {
    case -1: return fail("fork to serve", path);
    case 0: break;
    default: _exit(0);
    }
    setsid();
    be_lasting();
    int null = open("/dev/null", O_RDWR | O_CLOEXEC);
    if (null < 0 || dup2(null, 0) < 0 || dup2(null, 1) < 0 || dup2(null, 2) < 0) return 125;
    sigset_t all;
    sigfillset(&all);
    sigprocmask(SIG_BLOCK, &all, NULL);
    sigset_t child;
    sigemptyset(&child);
    sigaddset(&child, SIGCHLD);
    signals = signalfd(-1, &child, SFD_CLOEXEC | SFD_NONBLOCK);
    if (signals < 0) return fail("watch", "child processes");
    // The timer sends SIGKILL, since a frozen guard could not run a signal handler.
    struct sigevent event = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGKILL};
    if (timer_create(CLOCK_BOOTTIME, &event, &timer) != 0) return fail("create", "the lease timer");
    return 0;
}

int main(int argc, char **argv) {
    bool pauses = argc == 3 && strcmp(argv[1], "--pause") == 0;
    if (argc != 2 && !pauses) {
        fprintf(stderr, "usage: magpie-guard [--pause] SOCKET\n");
        return 125;
    }
    char *path = argv[argc - 1];
    if (pauses && (pause_timer = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC)) < 0)
        return fail("create", "the pause timer");
    int status = prepare(path);
    if (status != 0) return status;
    // Wait for the daemon that started the guard; until then there is nothing to guard.
    client = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
    serve();
    unlink(path);
    // Remove the socket's directory, which the daemon could not while the socket existed.
    char *slash = strrchr(path, '/');
    if (slash != NULL && slash != path) {
        *slash = 0;
        rmdir(path);
    }
    return 0;
}
