#ifndef MAGPIE_CSHIMS_H
#define MAGPIE_CSHIMS_H
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

enum magpie_group { magpie_callers_group, magpie_own_group, magpie_foreground_group, magpie_own_session };
enum magpie_ignored { magpie_ignores_as_caller, magpie_ignores_nothing, magpie_ignores_terminating };
struct magpie_limit { int resource; uint64_t value; };

/// Mirrors Swift's `Invocation`; see its fields. The first of `paths` that exists is executed.
struct magpie_launch {
    char **paths, **arguments, **environment, *directory, *id_variable;
    int streams[4];
    enum magpie_group group;
    enum magpie_ignored ignored;
    int death_signal;
    bool closes_others, runs_scripts;
};

/// Starts a program with these soft limits; -1 and errno on failure.
pid_t magpie_start(const struct magpie_launch *launch, const struct magpie_limit *limits, size_t limit_count);

/// Catches signals, and returns a pipe that yields each signal's number as one byte; -1 on failure.
int magpie_catch_signals(const int *numbers, size_t count);

/// Makes this process a subreaper, which adopts its orphaned descendants.
void magpie_adopt_orphans(void);

/// Opens a descriptor that becomes readable when the process ends; -1 and errno on failure.
int magpie_pidfd_open(pid_t pid);

/// Attaches the calling thread to a process with ptrace, without stopping it; 0, or -1 and errno.
int magpie_trace(pid_t pid, int stops_before_exit);

/// Forwards signals to a traced process until it exits, or is about to (PTRACE_EVENT_EXIT). Returns
/// the exit code, 128 plus the signal, or -1 if untraced. The process's parent is notified only
/// when this thread ends.
int magpie_await_traced_exit(pid_t pid);

/// Makes a close-on-exec pipe; 0, or -1 and errno.
int magpie_pipe(int ends[2]);

/// Moves the calling thread, and its future children, into a network namespace; 0, or -1 and errno.
int magpie_enter_network(int descriptor);

/// Makes a non-blocking TCP socket in a network namespace (the caller's, if negative); -1 and errno
/// on failure.
int magpie_socket_in(int network_namespace, int family);

/// Makes a range of IPv4 addresses unreachable in the network namespace of a socket; 0, or -1 and errno.
int magpie_add_unreachable_route(int socket, uint32_t address, uint32_t mask);

/// Connects to a SOCK_SEQPACKET socket, with a send and receive timeout in seconds; -1 and errno on
/// failure.
int magpie_connect(const char *path, int timeout);

/// The PID of the server behind a connected socket, even if it has exited; -1 and errno on failure.
pid_t magpie_listener(int descriptor);

/// Makes a non-blocking, close-on-exec eventfd; -1 and errno on failure.
int magpie_eventfd(void);

/// Makes a sealed, close-on-exec memfd with this content; -1 and errno on failure.
int magpie_sealed_file(const char *name, const uint8_t *content, size_t size);

/// Listens on a stream socket at `path`, for one connection; -1 and errno on failure.
int magpie_listen(const char *path);

/// Accepts a connection on `listener` and receives a descriptor from it. Returns -1 if none came
/// before the timeout, or before `witness` became readable.
int magpie_receive_descriptor(int listener, int witness, int milliseconds);

/// Sets a terminal's window size; 0, or -1 and errno.
int magpie_set_terminal_size(int descriptor, uint16_t rows, uint16_t columns);

/// Blocks SIGPIPE in the calling thread, so writes fail with EPIPE.
void magpie_block_broken_pipes(void);

/// CLOCK_BOOTTIME in nanoseconds.
int64_t magpie_boottime(void);

/// Puts `directory` under a project quota of `bytes`; -1 and errno on failure. With 0 bytes the
/// limit is lifted, and the directory is left alone.
int magpie_limit_project(const char *directory, uint32_t project, uint64_t bytes);

/// Whether the file system of `directory` enforces project quotas: 1 or 0; -1 and errno on failure.
int magpie_project_limits(const char *directory);

/// A project's quota in bytes. Without a quota: 1 if the project uses space, else 0. -1 and errno
/// on failure.
int64_t magpie_project_limit(const char *directory, uint32_t project);

/// Reads inotify events and calls `handler` for each; returns the count of bytes read, 0 when there
/// were none, -1 and errno on failure.
ssize_t magpie_inotify_read(int descriptor, void *context,
                            void (*handler)(void *context, int watch, const char *name));

/// The first offset at or after `offset` at which a file has data and no hole; -1 and errno when
/// there is none.
int64_t magpie_data_offset(int descriptor, int64_t offset);

/// Frees the disk blocks of a byte range, keeping the file's size; 0, or -1 and errno (some file
/// systems can't).
int magpie_punch_hole(const char *path, uint64_t offset, uint64_t length);

/// Allocates disk blocks for a range of a file, whose size stays; 0, or -1 and errno (some file
/// systems can't).
int magpie_preallocate(int descriptor, uint64_t offset, uint64_t length);

/// Whether a file is on an overlay file system.
int magpie_is_on_overlay(const char *path);

/// Opens a path below a directory as if that were the root: neither `..` nor links lead out of it.
/// -1 and errno on failure.
int magpie_open_inside(int directory, const char *path, int flags, uint32_t mode);

/// `magpie_open_inside` for an existing file, with another user's permissions; root only.
int magpie_open_inside_as(int directory, const char *path, int flags, uid_t user, gid_t group,
                          const gid_t *groups, size_t count);

/// Whether the kernel has `openat2` (Linux 5.6) and `mount_setattr` (5.12).
bool magpie_has_mount_calls(void);

/// Makes a device or a pipe in a directory; 0, or -1 and errno.
int magpie_make_node(int directory, const char *name, uint32_t mode, uint32_t major, uint32_t minor);

/// Sets an extended attribute; 0, or -1 and errno.
int magpie_set_attribute(int descriptor, const char *name, const void *value, size_t size);

/// Copies the next bytes of a file, pipe or socket, and leaves them unread; their count, 0 at the
/// end, or -1 and errno, which is EAGAIN if none have come yet.
long magpie_peek(int descriptor, void *bytes, size_t size);

/// Whether an open file has an extended attribute.
int magpie_has_attribute(int descriptor, const char *name);

/// Makes a detached overlay mount that lasts as long as the returned descriptor; -1 and errno on
/// failure. The options are those of `mount -o`.
int magpie_mount_overlay(const char *options);

/// Makes the file system with this root forget the files that are not open; 0, or -1 and errno.
int magpie_drop_cached_files(int mount);

/// Returns a socket in which copies of these descriptors wait, until it is read or closed; -1 on failure.
int magpie_pack_descriptors(const int *descriptors, size_t count);

/// Sets an open file's owner (if `user` is not negative), mode and mtime; 0, or -1 and errno. The
/// owner is set first, since that clears the set-user-ID bit.
int magpie_set_status(int descriptor, int64_t user, int64_t group, uint32_t mode, int64_t seconds);

/// Calls syncfs on the file system of an open file; 0, or -1 and errno.
int magpie_sync_filesystem(int descriptor);

/// Gives a file the access ACL of another, or none if that has none, and keeps its mode; 0, or -1 and errno.
int magpie_copy_acl(int from, int to);

/// Whether any process has a file open for writing; -1 on a network file system, or for another user's file.
int magpie_has_writer(int descriptor);

/// Renames within a directory unless the new name exists (EEXIST); 0, or -1 and errno.
int magpie_rename_new(int directory, const char *from, const char *to);

/// The first content-defined boundary in `start + 1 ... end`, or 0 when there is none. A boundary
/// depends only on the 64 bytes before it, and random data has one in 2^18 bytes. `start` is at least 64.
size_t magpie_content_boundary(const void *bytes, size_t start, size_t end);

/// MemAvailable from /proc/meminfo; `UINT64_MAX` if unknown.
uint64_t magpie_memory_available_bytes(void);

/// Returns the heap's free pages to the kernel, also those between pages in use.
void magpie_trim_heap(void);

/// Locks the pages of the program and its libraries in memory once they are used; 0, or -1 and
/// errno if some could not be locked. Children do not inherit the locks.
int magpie_lock_code(void);

/// Lowers the calling thread's nice value by `steps`; 0, or -1 and errno. Threads and processes that it
/// starts do not inherit a negative value.
int magpie_raise_thread_priority(int steps);

/// The bytes currently allocated by malloc; for benchmarks.
uint64_t magpie_allocated_bytes(void);

#endif
