import Glibc
import Model

/// Which of the host's processes belong to a container.
///
/// IDs of processes are used again: none is trusted alone.
extension ContainerRunner {
    /// The container's namespace, if it has not ended.
    func sandbox(of paths: ContainerPaths) -> Sandbox? {
        recordedSandbox(of: paths).flatMap { $0.isAlive ? $0 : nil }
    }

    /// The namespace that was made for the container, whatever has become of it.
    func recordedSandbox(of paths: ContainerPaths) -> Sandbox? {
        guard let words = Files.text(paths.sandboxFile)?.split(separator: " "), words.count == 3
        else { return nil }
        return Sandbox(words[..<2].joined(separator: " "))
    }

    /// The container's program, if it still runs.
    func program(of paths: ContainerPaths) -> pid_t? {
        guard let text = Files.text(paths.pidFile), let pid = pid_t(text) else { return nil }
        // A process ID may be used again: only a process of the container's namespace is the one.
        return sandbox(of: paths)?.contains(pid) == true ? pid : nil
    }

    /// The monitor, if the process with its ID is really it.
    func monitor(of paths: ContainerPaths) -> pid_t? {
        guard let text = Files.text(paths.monitorPidFile), let pid = pid_t(text),
            let line = Files.read("/proc/\(pid)/cmdline")
        else { return nil }
        let words = line.split(separator: 0).map { String(decoding: $0, as: UTF8.self) }
        return words.contains("\(paths.id)") ? pid : nil
    }
}
