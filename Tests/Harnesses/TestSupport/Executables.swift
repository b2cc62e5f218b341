import Glibc

/// Sets a newly written file's execute bits, and waits until the file can be run.
///
/// Another test's child process may hold the inherited write descriptor until its `exec`, and
/// running the file meanwhile fails with ETXTBSY. So this waits for a read lease (`F_SETLEASE`),
/// which the kernel grants only when no writer is left.
package func makeExecutable(_ path: String) {
    chmod(path, 0o755)
    let file = open(path, O_RDONLY | O_CLOEXEC)
    defer { close(file) }
    let setLease: Int32 = 1_024
    while fcntl(file, setLease, F_RDLCK) != 0, errno == EAGAIN { usleep(1_000) }
    _ = fcntl(file, setLease, F_UNLCK)
}
