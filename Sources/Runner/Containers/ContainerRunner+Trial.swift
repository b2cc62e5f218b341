import CShims
import Glibc
import Model

/// Tells a container that can't be made from a node that can make none.
extension ContainerRunner {
    /// The runtime has not made a container in time.
    ///
    /// Whatever the container asked for, that is its node's fault: a disk that does not answer, say.
    struct Overdue: Error, CustomStringConvertible {
        let limit: Duration
        var description: String { "the container runtime timed out after \(limit)" }
    }

    /// Whether this node makes a container that asks for nothing; it is removed at once, and its program
    /// never runs.
    ///
    /// It makes none while the runtime or the monitor is gone or lacks a library, or while mounts or control
    /// groups give errors. Then no task is to blame for its container.
    func canMakeAny() -> Bool {
        var generator = SystemRandomNumberGenerator()
        let task = TaskID(at: WallTime(milliseconds: 0), using: &generator)
        let id = ContainerID(task: task, token: .zero)
        var paths = ContainerPaths(id, configuration)
        // What its monitor writes goes with the bundle, and nobody is told.
        paths.log = paths.bundle
        paths.exits = paths.bundle
        defer {
            endAll(paths)
            // It would write into what is removed.
            endMonitor(of: paths)
            remove(id)
        }
        let spec = TaskSpec(command: ["true"])
        do {
            try prepare(paths)
            let plan = try plan(spec, for: id)
            try makeLayer(plan, paths)
            let sandbox = try openSandbox(spec, paths)
            try bundles.write(plan, in: sandbox, to: paths)
            try launch(plan, paths, sandbox)
            return true
        } catch let failure as ContainerFailure {
            // An operator's root file system need not have that program; a runtime that looks for it works.
            return failure.code == 127
        } catch {
            return false
        }
    }

    private func endMonitor(of paths: ContainerPaths) {
        guard let monitor = monitor(of: paths) else { return }
        var polled = pollfd(fd: magpie_pidfd_open(monitor), events: Int16(POLLIN), revents: 0)
        guard polled.fd >= 0 else { return }
        defer { close(polled.fd) }
        Glibc.kill(monitor, SIGKILL)
        while poll(&polled, 1, 5_000) < 0, errno == EINTR {}
    }
}
