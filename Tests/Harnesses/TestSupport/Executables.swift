import Glibc

/// Makes a file that this process has just written executable, and returns once it can be run.
///
/// A child that another test starts inherits the write descriptor until its `exec`, and until then
/// running the file fails with ETXTBSY. The kernel grants a read lease only when no writer is left.
package func makeExecutable(_ path: String) {
    chmod(path, 0o755)
    let file = open(path, O_RDONLY | O_CLOEXEC)
    defer { close(file) }
    let setLease: Int32 = 1_024
    while fcntl(file, setLease, F_RDLCK) != 0, errno == EAGAIN { usleep(1_000) }
    _ = fcntl(file, setLease, F_UNLCK)
}
