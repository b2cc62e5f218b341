// The directory has these files; each path in them ends with a NUL byte:
//
//     folders   the file system's folders, parents first, each with a leading slash; then the home
//     names     what was asked for and is absent, relative to the home; FOLDER/* for a listing
//     failure   why the task runs unobserved
//     serving   is not empty until the server has seen the last mount go
//
// The server holds a lock on `names`, by which the daemon finds it.
#define _GNU_SOURCE
#include "lookups.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <limits.h>
#include <linux/fuse.h>
#include <linux/mount.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

// The most names that are noted.
enum { names_max = 1000 };
// How long the kernel may keep an answer, in seconds: none ever changes.
enum { valid_seconds = 1 << 30 };
// The user and group of the server.
enum { nobody = 65534 };

static struct {
    int device, names, serving;
    // The path of each folder, by its node ID less one; the root's is empty.
    char **folders;
    size_t folder_count;
    const char *home;
    char *noted[names_max];
    size_t noted_count;
} server;

static int open_in(const char *directory, const char *name, int flags) {
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", directory, name);
    return open(path, flags | O_CLOEXEC, 0600);
}

void note_unobserved(const char *directory, const char *operation) {
    const char *cause = strerror(errno);
    int file = open_in(directory, "failure", O_WRONLY | O_CREAT);
    if (file < 0) return;
    dprintf(file, "cannot %s: %s", operation, cause);
    close(file);
}

static bool read_folders(const char *directory) {
    struct stat status;
    int file = open_in(directory, "folders", O_RDONLY);
    if (file < 0 || fstat(file, &status) != 0) return false;
    size_t size = (size_t)status.st_size;
    char *text = calloc(size + 1, 1);
    server.folders = calloc(size + 1, sizeof *server.folders);
    if (text == NULL || server.folders == NULL || read(file, text, size) != status.st_size) return false;
    close(file);
    server.folders[server.folder_count++] = text + size;
    for (char *path = text; path < text + size; path += strlen(path) + 1)
        server.folders[server.folder_count++] = path;
    server.home = server.folders[--server.folder_count];
    return server.folder_count > 0;
}

// In how many PID namespaces a process is, as far as /proc shows them; 0 if it shows none.
static size_t namespace_depth(uint32_t process) {
    char text[4096];
    snprintf(text, sizeof text, "/proc/%u/status", process);
    FILE *status = fopen(text, "re");
    size_t depth = 0;
    while (status != NULL && depth == 0 && fgets(text, sizeof text, status) != NULL)
        for (const char *at = text; *at != 0 && strncmp(text, "NSpid:", 6) == 0; at++) depth += *at == '\t';
    if (status != NULL) fclose(status);
    return depth;
}

// Whether a process is outside the container, as the daemon is when it reads the task's files.
static bool is_outside(uint32_t process) { return namespace_depth(process) == namespace_depth((uint32_t)getpid()); }

static void note(const char *path, uint32_t process) {
    size_t length = strlen(server.home);
    if (server.noted_count == names_max || strncmp(path, server.home, length) != 0 || path[length] != '/') return;
    const char *name = path + length + 1;
    for (size_t index = 0; index < server.noted_count; index++)
        if (strcmp(server.noted[index], name) == 0) return;
    char *copy = is_outside(process) ? NULL : strdup(name);
    if (copy == NULL) return;
    server.noted[server.noted_count++] = copy;
    (void)!write(server.names, copy, strlen(copy) + 1);
}

static struct fuse_attr attributes(uint64_t node) {
    return (struct fuse_attr){.ino = node, .mode = S_IFDIR | 0755, .nlink = 2};
}

static void reply(const struct fuse_in_header *request, int error, void *body, size_t size) {
    struct fuse_out_header header = {
        .len = (uint32_t)(sizeof header + size), .error = -error, .unique = request->unique};
    struct iovec parts[] = {{&header, sizeof header}, {body, size}};
    // This fails only if the request was interrupted.
    (void)!writev(server.device, parts, 2);
}

static void answer(const struct fuse_in_header *request, const char *body) {
    const char *folder = request->nodeid - 1 < server.folder_count ? server.folders[request->nodeid - 1] : "";
    char path[2 * PATH_MAX];
    switch (request->opcode) {
    case FUSE_INIT: {
        struct fuse_init_out out = {
            .major = FUSE_KERNEL_VERSION, .minor = 31, .flags = FUSE_PARALLEL_DIROPS, .max_write = 4096};
        reply(request, 0, &out, sizeof out);
        break;
    }
    case FUSE_LOOKUP: {
        // The node ID 0 means that the name is absent.
        struct fuse_entry_out out = {.entry_valid = valid_seconds, .attr_valid = valid_seconds};
        snprintf(path, sizeof path, "%s/%s", folder, body);
        for (size_t index = 1; index < server.folder_count; index++)
            if (strcmp(server.folders[index], path) == 0) out.nodeid = index + 1;
        if (out.nodeid == 0) note(path, request->pid);
        out.attr = attributes(out.nodeid);
        reply(request, 0, &out, sizeof out);
        break;
    }
    case FUSE_GETATTR: {
        struct fuse_attr_out out = {.attr_valid = valid_seconds, .attr = attributes(request->nodeid)};
        reply(request, 0, &out, sizeof out);
        break;
    }
    case FUSE_OPENDIR:
        snprintf(path, sizeof path, "%s/*", folder);
        note(path, request->pid);
        reply(request, 0, &(struct fuse_open_out){0}, sizeof(struct fuse_open_out));
        break;
    case FUSE_STATFS:
        reply(request, 0, &(struct fuse_statfs_out){.st = {.bsize = 4096, .namelen = NAME_MAX}},
              sizeof(struct fuse_statfs_out));
        break;
    case FUSE_READDIR:
    case FUSE_RELEASEDIR: reply(request, 0, NULL, 0); break;
    case FUSE_FORGET:
    case FUSE_BATCH_FORGET:
    case FUSE_INTERRUPT: break;
    default: reply(request, ENOSYS, NULL, 0);
    }
}

// Leaves the launcher's session, folder, descriptors and name: the daemon waits for some of them to go.
static void detach(char **arguments) {
    static const char name[] = "magpie-lookups";
    size_t room = strlen(arguments[0]) + 1;
    for (char **word = arguments; *word != NULL; word++) memset(*word, 0, strlen(*word));
    snprintf(arguments[0], room, "%s", name);
    prctl(PR_SET_NAME, name);
    setsid();
    (void)!chdir("/");
    server.device = dup2(server.device, 0);
    server.names = dup2(server.names, 1);
    server.serving = dup2(server.serving, 2);
    if (syscall(SYS_close_range, 3, ~0U, 0) != 0)
        for (int file = 3; file < 1024; file++) close(file);
}

// Gives up root, and the signals that every process of an allocation or a login gets.
static void confine(void) {
    sigset_t all;
    sigfillset(&all);
    sigprocmask(SIG_BLOCK, &all, NULL);
    // A rootless node may have no second user.
    (void)!setgroups(0, NULL);
    (void)!setresgid(nobody, nobody, nobody);
    (void)!setresuid(nobody, nobody, nobody);
}

// Answers until the last mount is gone, which gives ENODEV.
static _Noreturn void serve(void) {
    static _Alignas(struct fuse_in_header) char buffer[2 * FUSE_MIN_READ_BUFFER];
    fcntl(server.names, F_SETLK, &(struct flock){.l_type = F_WRLCK});
    while (true) {
        ssize_t size = read(server.device, buffer, sizeof buffer);
        if (size < 0 && errno == ENODEV) _exit(ftruncate(server.serving, 0) != 0);
        if (size < 0 && errno != EINTR && errno != ENOENT) _exit(1);
        if (size >= (ssize_t)sizeof(struct fuse_in_header))
            answer((struct fuse_in_header *)buffer, buffer + sizeof(struct fuse_in_header));
    }
}

static int mount_device(void) {
    char device[16], user[16], group[16];
    snprintf(device, sizeof device, "%d", server.device);
    snprintf(user, sizeof user, "%u", geteuid());
    snprintf(group, sizeof group, "%u", getegid());
    const char *options[][2] = {
        {"fd", device}, {"rootmode", "40000"}, {"user_id", user}, {"group_id", group}, {"allow_other", NULL}};
    int context = (int)syscall(SYS_fsopen, "fuse", FSOPEN_CLOEXEC), tree = -1;
    bool is_set = context >= 0;
    for (size_t index = 0; is_set && index < sizeof options / sizeof *options; index++) {
        const char **option = options[index];
        is_set = syscall(SYS_fsconfig, context, option[1] == NULL ? FSCONFIG_SET_FLAG : FSCONFIG_SET_STRING,
                         option[0], option[1], 0) == 0;
    }
    if (is_set && syscall(SYS_fsconfig, context, FSCONFIG_CMD_CREATE, NULL, NULL, 0) == 0)
        tree = (int)syscall(SYS_fsmount, context, FSMOUNT_CLOEXEC, MOUNT_ATTR_RDONLY);
    int error = errno;
    if (context >= 0) close(context);
    errno = error;
    return tree;
}

int start_lookups(const char *directory, char **arguments) {
    const char *failed = NULL;
    int tree = -1;
    pid_t child;
    server.device = server.names = server.serving = -1;
    if (!read_folders(directory) || (server.names = open_in(directory, "names", O_WRONLY | O_CREAT | O_APPEND)) < 0 ||
        (server.serving = open_in(directory, "serving", O_WRONLY | O_CREAT)) < 0 || ftruncate(server.serving, 1) != 0)
        failed = "keep notes";
    else if ((server.device = open("/dev/fuse", O_RDWR | O_CLOEXEC)) < 0) failed = "open /dev/fuse";
    else if ((tree = mount_device()) < 0) failed = "mount a FUSE file system";
    else if ((child = fork()) < 0) failed = "create a process";
    else if (child == 0) {
        detach(arguments);
        confine();
        serve();
    }
    if (failed != NULL) note_unobserved(directory, failed);
    // With the server as the device's only holder, its death fails the task's requests, and hangs none.
    if (server.device >= 0) close(server.device);
    if (server.names >= 0) close(server.names);
    if (server.serving >= 0) close(server.serving);
    if (failed != NULL && tree >= 0) close(tree);
    return failed == NULL ? tree : -1;
}
