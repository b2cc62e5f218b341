#define _GNU_SOURCE
#include "CShims.h"
#include <errno.h>
#include <fcntl.h>
#include <link.h>
#include <linux/dqblk_xfs.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <linux/mount.h>
#include <linux/openat2.h>
#include <linux/quota.h>
#include <malloc.h>
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/fsuid.h>
#include <string.h>
#include <sys/inotify.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/time.h>
#include <sys/xattr.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

int magpie_pidfd_open(pid_t pid) { return (int)syscall(SYS_pidfd_open, pid, 0); }

int magpie_pipe(int ends[2]) { return pipe2(ends, O_CLOEXEC); }

int magpie_enter_network(int descriptor) { return setns(descriptor, CLONE_NEWNET); }

// Fills in a socket address. An overlong path goes through a descriptor of its directory, which the
// caller must close; -1 and errno if the directory is missing, or the name alone is too long.
static int find_socket(const char *path, struct sockaddr_un *address, int *directory) {
    const char *slash = strrchr(path, '/');
    *directory = -1;
    *address = (struct sockaddr_un){.sun_family = AF_UNIX};
    if (strlen(path) < sizeof address->sun_path) {
        strcpy(address->sun_path, path);
        return 0;
    }
    if (slash == NULL || strlen(slash) > sizeof address->sun_path - sizeof "/proc/self/fd/0123456789") {
        errno = ENAMETOOLONG;
        return -1;
    }
    char *above = strndup(path, (size_t)(slash - path));
    if (above == NULL) return -1;
    *directory = open(above, O_PATH | O_DIRECTORY | O_CLOEXEC);
    free(above);
    if (*directory < 0) return -1;
    snprintf(address->sun_path, sizeof address->sun_path, "/proc/self/fd/%d%s", *directory, slash);
    return 0;
}

static void close_quietly(int descriptor) {
    int error = errno;
    if (descriptor >= 0) close(descriptor);
    errno = error;
}

int magpie_connect(const char *path, int timeout) {
    struct sockaddr_un address;
    struct timeval limit = {.tv_sec = timeout};
    int directory;
    if (find_socket(path, &address, &directory) != 0) return -1;
    int descriptor = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
    if (descriptor >= 0 &&
        (setsockopt(descriptor, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit) != 0 ||
         setsockopt(descriptor, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit) != 0 ||
         connect(descriptor, (struct sockaddr *)&address, sizeof address) != 0)) {
        close_quietly(descriptor);
        descriptor = -1;
    }
    close_quietly(directory);
    return descriptor;
}

pid_t magpie_listener(int descriptor) {
    struct ucred listener;
    socklen_t size = sizeof listener;
    int status = getsockopt(descriptor, SOL_SOCKET, SO_PEERCRED, &listener, &size);
    return status == 0 ? listener.pid : -1;
}

int magpie_listen(const char *path) {
    struct sockaddr_un address;
    int directory;
    if (find_socket(path, &address, &directory) != 0) return -1;
    int descriptor = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (descriptor >= 0 && (bind(descriptor, (struct sockaddr *)&address, sizeof address) != 0 ||
                            listen(descriptor, 1) != 0)) {
        close_quietly(descriptor);
        descriptor = -1;
    }
    close_quietly(directory);
    return descriptor;
}

// Whether `descriptor` becomes readable in time; a readable `witness` ends the wait early.
static int awaits(int descriptor, int witness, int milliseconds) {
    struct pollfd polled[] = {{.fd = descriptor, .events = POLLIN}, {.fd = witness, .events = POLLIN}};
    int count;
    while ((count = poll(polled, 2, milliseconds)) < 0 && errno == EINTR) {}
    return count > 0 && (polled[0].revents & POLLIN) != 0;
}

int magpie_receive_descriptor(int listener, int witness, int milliseconds) {
    if (!awaits(listener, witness, milliseconds)) return -1;
    int connection = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
    if (connection < 0) return -1;
    int received = -1;
    if (awaits(connection, witness, milliseconds)) {
        char byte[256];
        _Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(int))];
        struct iovec part = {.iov_base = byte, .iov_len = sizeof byte};
        struct msghdr message = {.msg_iov = &part, .msg_iovlen = 1, .msg_control = control,
                                 .msg_controllen = sizeof control};
        if (recvmsg(connection, &message, MSG_CMSG_CLOEXEC) >= 0) {
            struct cmsghdr *header = CMSG_FIRSTHDR(&message);
            if (header != NULL && header->cmsg_level == SOL_SOCKET &&
                header->cmsg_type == SCM_RIGHTS && header->cmsg_len == CMSG_LEN(sizeof(int)))
                memcpy(&received, CMSG_DATA(header), sizeof received);
        }
    }
    close(connection);
    return received;
}

int magpie_set_terminal_size(int descriptor, uint16_t rows, uint16_t columns) {
    struct winsize size = {.ws_row = rows, .ws_col = columns};
    return ioctl(descriptor, TIOCSWINSZ, &size);
}

void magpie_block_broken_pipes(void) {
    sigset_t broken;
    sigemptyset(&broken);
    sigaddset(&broken, SIGPIPE);
    pthread_sigmask(SIG_BLOCK, &broken, NULL);
}

int magpie_eventfd(void) { return eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK); }

int magpie_sealed_file(const char *name, const uint8_t *content, size_t size) {
    int file = memfd_create(name, MFD_CLOEXEC | MFD_ALLOW_SEALING);
    if (file < 0) return -1;
    int seals = F_SEAL_SEAL | F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_WRITE;
    if (write(file, content, size) == (ssize_t)size && fcntl(file, F_ADD_SEALS, seals) == 0) return file;
    close(file);
    return -1;
}

int64_t magpie_boottime(void) {
    struct timespec now;
    clock_gettime(CLOCK_BOOTTIME, &now);
    return (int64_t)now.tv_sec * 1000000000 + now.tv_nsec;
}

ssize_t magpie_inotify_read(int descriptor, void *context,
                            void (*handler)(void *context, int watch, const char *name)) {
    _Alignas(struct inotify_event) char buffer[16384];
    ssize_t count = read(descriptor, buffer, sizeof buffer);
    if (count < 0) return errno == EAGAIN || errno == EINTR ? 0 : -1;
    for (ssize_t offset = 0; offset < count;) {
        const struct inotify_event *event = (const struct inotify_event *)(buffer + offset);
        handler(context, event->wd, event->len > 0 ? event->name : "");
        offset += (ssize_t)(sizeof *event + event->len);
    }
    return count;
}

int magpie_punch_hole(const char *path, uint64_t offset, uint64_t length) {
    int descriptor = open(path, O_WRONLY | O_CLOEXEC);
    if (descriptor < 0) return -1;
    int status = fallocate(descriptor, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)offset,
                           (off_t)length);
    int failure = errno;
    close(descriptor);
    errno = failure;
    return status;
}

int magpie_preallocate(int descriptor, uint64_t offset, uint64_t length) {
    return fallocate(descriptor, FALLOC_FL_KEEP_SIZE, (off_t)offset, (off_t)length);
}

int magpie_is_on_overlay(const char *path) {
    struct statfs status;
    return statfs(path, &status) == 0 && status.f_type == OVERLAYFS_SUPER_MAGIC;
}

int64_t magpie_data_offset(int descriptor, int64_t offset) {
    return lseek(descriptor, (off_t)offset, SEEK_DATA);
}

int magpie_limit_project(const char *directory, uint32_t project, uint64_t bytes) {
    int descriptor = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (descriptor < 0) return -1;
    struct fsxattr attributes;
    int status = 0;
    if (bytes > 0) {
        status = ioctl(descriptor, FS_IOC_FSGETXATTR, &attributes);
        if (status == 0) {
            attributes.fsx_projid = project;
            attributes.fsx_xflags |= FS_XFLAG_PROJINHERIT;
            status = ioctl(descriptor, FS_IOC_FSSETXATTR, &attributes);
        }
    }
    if (status == 0) {
        // The kernel translates this XFS struct for every file system; blocks are 512 bytes.
        struct fs_disk_quota quota = {.d_version = FS_DQUOT_VERSION,
                                      .d_flags = FS_PROJ_QUOTA,
                                      .d_fieldmask = FS_DQ_BHARD | FS_DQ_BSOFT,
                                      .d_id = project};
        quota.d_blk_hardlimit = quota.d_blk_softlimit = bytes / 512;
        status = (int)syscall(SYS_quotactl_fd, descriptor, QCMD(Q_XSETQLIM, PRJQUOTA), project,
                              &quota);
    }
    int error = errno;
    close(descriptor);
    errno = error;
    return status;
}

int magpie_project_limits(const char *directory) {
    int descriptor = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (descriptor < 0) return -1;
    struct fs_quota_stat state = {0};
    int status = (int)syscall(SYS_quotactl_fd, descriptor, QCMD(Q_XGETQSTAT, PRJQUOTA), 0, &state);
    int error = errno;
    close(descriptor);
    errno = error;
    if (status != 0) return -1;
    return (state.qs_flags & FS_QUOTA_PDQ_ENFD) != 0;
}

int64_t magpie_project_limit(const char *directory, uint32_t project) {
    int descriptor = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (descriptor < 0) return -1;
    struct fs_disk_quota quota = {0};
    int status = (int)syscall(SYS_quotactl_fd, descriptor, QCMD(Q_XGETQUOTA, PRJQUOTA), project,
                              &quota);
    int error = errno;
    close(descriptor);
    errno = error;
    if (status != 0) return error == ENOENT ? 0 : -1;
    if (quota.d_blk_hardlimit == 0) return quota.d_bcount > 0 ? 1 : 0;
    return (int64_t)quota.d_blk_hardlimit * 512;
}

int magpie_open_inside(int directory, const char *path, int flags, uint32_t mode) {
    struct open_how how = {
        .flags = (uint64_t)(unsigned)(flags | O_CLOEXEC),
        .mode = flags & O_CREAT ? mode : 0,
        .resolve = RESOLVE_IN_ROOT | RESOLVE_NO_MAGICLINKS,
    };
    long descriptor;
    // A rename elsewhere in the system can make the path walk fail, so retry.
    for (int tries = 0; tries < 1000; tries++) {
        descriptor = syscall(SYS_openat2, directory, path, &how, sizeof how);
        if (descriptor >= 0 || (errno != EAGAIN && errno != EINTR)) break;
    }
    return (int)descriptor;
}

struct open_request {
    int directory, flags, result, error;
    const char *path;
    uid_t user;
    gid_t group;
    const gid_t *groups;
    size_t count;
};

/// Runs on a thread that ends afterwards: these calls change only that thread's credentials.
static void *open_as(void *argument) {
    struct open_request *request = argument;
    // The C library's `setgroups` would change every thread.
    if (syscall(SYS_setgroups, request->count, request->groups) != 0) return NULL;
    setfsgid(request->group);
    setfsuid(request->user);
    if ((gid_t)setfsgid(-1) != request->group || (uid_t)setfsuid(-1) != request->user) return NULL;
    request->result = magpie_open_inside(request->directory, request->path, request->flags, 0);
    request->error = errno;
    return NULL;
}

int magpie_open_inside_as(int directory, const char *path, int flags, uid_t user, gid_t group,
                          const gid_t *groups, size_t count) {
    struct open_request request = {directory, flags, -1, EPERM, path, user, group, groups, count};
    pthread_t thread;
    int status = pthread_create(&thread, NULL, open_as, &request);
    if (status == 0) pthread_join(thread, NULL);
    errno = status == 0 ? request.error : status;
    return request.result;
}

bool magpie_has_mount_calls(void) {
    return (syscall(SYS_openat2, -1, NULL, NULL, 0) >= 0 || errno != ENOSYS) &&
           (syscall(SYS_mount_setattr, -1, NULL, -1, NULL, 0) >= 0 || errno != ENOSYS);
}

int magpie_make_node(int directory, const char *name, uint32_t mode, uint32_t major,
                     uint32_t minor) {
    return mknodat(directory, name, mode, makedev(major, minor));
}

int magpie_set_attribute(int descriptor, const char *name, const void *value, size_t size) {
    return fsetxattr(descriptor, name, value, size, 0);
}

long magpie_peek(int descriptor, void *bytes, size_t size) {
    struct stat status;
    int copy[2];
    if (fstat(descriptor, &status) != 0) return -1;
    if (S_ISREG(status.st_mode)) return pread(descriptor, bytes, size, lseek(descriptor, 0, SEEK_CUR));
    if (S_ISSOCK(status.st_mode)) return recv(descriptor, bytes, size, MSG_PEEK | MSG_DONTWAIT);
    if (pipe2(copy, O_CLOEXEC) != 0) return -1;
    long count = tee(descriptor, copy[1], size, SPLICE_F_NONBLOCK);
    if (count > 0) count = read(copy[0], bytes, (size_t)count);
    int error = errno;
    close(copy[0]);
    close(copy[1]);
    errno = error;
    return count;
}

int magpie_has_attribute(int descriptor, const char *name) {
    return fgetxattr(descriptor, name, NULL, 0) >= 0;
}

int magpie_mount_overlay(const char *options) {
    int context = (int)syscall(SYS_fsopen, "overlay", FSOPEN_CLOEXEC), mount = -1;
    if (context < 0) return -1;
    char *copy = strdup(options), *rest = copy;
    long status = copy == NULL ? -1 : 0;
    for (char *value; status == 0 && (value = strsep(&rest, ",")) != NULL;) {
        char *name = strsep(&value, "=");
        status = syscall(SYS_fsconfig, context, value ? FSCONFIG_SET_STRING : FSCONFIG_SET_FLAG, name, value, 0);
    }
    if (status == 0 && syscall(SYS_fsconfig, context, FSCONFIG_CMD_CREATE, NULL, NULL, 0) == 0)
        mount = (int)syscall(SYS_fsmount, context, FSMOUNT_CLOEXEC, MOUNT_ATTR_NOSUID | MOUNT_ATTR_NODEV);
    int error = errno;
    free(copy);
    close(context);
    errno = error;
    return mount;
}

int magpie_drop_cached_files(int mount) {
    // Reconfiguring a file system, even without a change, drops its unused directory entries.
    int context = (int)syscall(SYS_fspick, mount, "", FSPICK_CLOEXEC | FSPICK_EMPTY_PATH);
    if (context < 0) return -1;
    int status = (int)syscall(SYS_fsconfig, context, FSCONFIG_CMD_RECONFIGURE, NULL, NULL, 0);
    close(context);
    return status;
}

int magpie_pack_descriptors(const int *descriptors, size_t count) {
    // The kernel's limit for one message.
    enum { message_count_max = 253 };
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0) return -1;
    for (size_t first = 0; first < count; first += message_count_max) {
        size_t size = sizeof(int) * (count - first < message_count_max ? count - first : message_count_max);
        union {
            struct cmsghdr header;
            char bytes[CMSG_SPACE(sizeof(int) * message_count_max)];
        } control = {.header = {.cmsg_len = CMSG_LEN(size), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS}};
        memcpy(CMSG_DATA(&control.header), descriptors + first, size);
        struct iovec byte = {.iov_base = "", .iov_len = 1};
        struct msghdr message = {
            .msg_iov = &byte, .msg_iovlen = 1, .msg_control = &control, .msg_controllen = CMSG_SPACE(size)};
        if (sendmsg(ends[1], &message, MSG_DONTWAIT) < 0) break;
    }
    close(ends[1]);
    return ends[0];
}

int magpie_set_status(int descriptor, int64_t user, int64_t group, uint32_t mode,
                      int64_t seconds) {
    struct timespec times[2] = {{.tv_sec = seconds}, {.tv_sec = seconds}};
    if (user >= 0 && fchown(descriptor, (uid_t)user, (gid_t)group) != 0) return -1;
    if (fchmod(descriptor, mode) != 0) return -1;
    return futimens(descriptor, times);
}

int magpie_sync_filesystem(int descriptor) { return syncfs(descriptor); }

int magpie_copy_acl(int from, int to) {
    static const char name[] = "system.posix_acl_access";
    ssize_t size = fgetxattr(from, name, NULL, 0);
    if (size <= 0) {
        // The new file may have inherited its folder's default ACL.
        return errno == ENODATA && fgetxattr(to, name, NULL, 0) > 0 ? fremovexattr(to, name) : 0;
    }
    char value[size];
    struct stat status;
    size = fgetxattr(from, name, value, size);
    if (size < 0 || fstat(to, &status) != 0 || fsetxattr(to, name, value, size, 0) != 0) return -1;
    return fchmod(to, status.st_mode & 07777);
}

int magpie_has_writer(int descriptor) {
    // A broken lease sends a signal, and the default one would end this process.
    if (fcntl(descriptor, F_SETSIG, SIGURG) != 0) return -1;
    if (fcntl(descriptor, F_SETLEASE, F_RDLCK) == 0) {
        fcntl(descriptor, F_SETLEASE, F_UNLCK);
        return 0;
    }
    struct statfs system;
    if (errno != EAGAIN || fstatfs(descriptor, &system) != 0) return -1;
    // These refuse every lease that their server has not granted.
    const uint32_t type = (uint32_t)system.f_type, cifs = 0xFF534D42, smb2 = 0xFE534D42;
    return type == NFS_SUPER_MAGIC || type == cifs || type == smb2 ? -1 : 1;
}

int magpie_rename_new(int directory, const char *from, const char *to) {
    if (renameat2(directory, from, directory, to, RENAME_NOREPLACE) == 0) return 0;
    if (errno != EINVAL && errno != ENOSYS) return -1;
    // NFS lacks RENAME_NOREPLACE, so use a hard link. Some FUSE file systems lack both.
    if (linkat(directory, from, directory, to, 0) == 0) return unlinkat(directory, from, 0);
    struct stat status;
    if (fstatat(directory, to, &status, AT_SYMLINK_NOFOLLOW) == 0) {
        errno = EEXIST;
        return -1;
    }
    return renameat(directory, from, directory, to);
}

// The gear hash of FastCDC (Xia et al. 2016), with a table drawn from SplitMix64.
size_t magpie_content_boundary(const void *bytes, size_t start, size_t end) {
    uint64_t gear[256];
    for (uint64_t index = 0; index < 256; index++) {
        uint64_t value = (index + 1) * 0x9E3779B97F4A7C15;
        value = (value ^ (value >> 30)) * 0xBF58476D1CE4E5B9;
        value = (value ^ (value >> 27)) * 0x94D049BB133111EB;
        gear[index] = value ^ (value >> 31);
    }
    const uint8_t *content = bytes;
    uint64_t hash = 0;
    for (size_t at = start - 64; at < start; at++) hash = (hash << 1) + gear[content[at]];
    for (size_t at = start; at < end; at++) {
        hash = (hash << 1) + gear[content[at]];
        if (hash < (uint64_t)1 << 46) return at + 1;
    }
    return 0;
}

void magpie_trim_heap(void) { malloc_trim(0); }

uint64_t magpie_memory_available_bytes(void) {
    FILE *file = fopen("/proc/meminfo", "re");
    if (file == NULL) return UINT64_MAX;
    char line[128];
    unsigned long long kibibytes;
    uint64_t bytes = UINT64_MAX;
    while (bytes == UINT64_MAX && fgets(line, sizeof line, file) != NULL)
        if (sscanf(line, "MemAvailable: %llu", &kibibytes) == 1) bytes = kibibytes << 10;
    fclose(file);
    return bytes;
}

uint64_t magpie_allocated_bytes(void) {
    struct mallinfo2 info = mallinfo2();
    return (uint64_t)info.uordblks + (uint64_t)info.hblkhd;
}

static int lock_segments(struct dl_phdr_info *object, size_t size, void *failure) {
    (void)size;
    for (int index = 0; index < object->dlpi_phnum; index++) {
        const ElfW(Phdr) *segment = &object->dlpi_phdr[index];
        void *start = (void *)(object->dlpi_addr + segment->p_vaddr);
        if (segment->p_type == PT_LOAD && mlock2(start, segment->p_memsz, MLOCK_ONFAULT) != 0)
            *(int *)failure = errno;
    }
    return 0;
}

int magpie_lock_code(void) {
    int failure = 0;
    dl_iterate_phdr(lock_segments, &failure);
    errno = failure;
    return failure == 0 ? 0 : -1;
}

int magpie_raise_thread_priority(int steps) {
    // On Linux all of these calls concern the calling thread alone.
    struct sched_param parameters;
    int policy = sched_getscheduler(0), before = getpriority(PRIO_PROCESS, 0);
    // Leave a positive nice value alone: a fork resets only negative ones, so children would
    // inherit the change.
    if (before > 0) return 0;
    if (policy < 0 || sched_getparam(0, &parameters) != 0 ||
        sched_setscheduler(0, policy | SCHED_RESET_ON_FORK, &parameters) != 0)
        return -1;
    return setpriority(PRIO_PROCESS, 0, before - steps);
}
