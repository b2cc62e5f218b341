import Dispatch
import Glibc
import Model

/// Carries out what `ResourceWatch` decides.
extension ContainerRunner {
    /// How much is left of a log that has filled the disk, in bytes.
    private static let logEndSizeBytes: UInt64 = 4 << 20

    func makeResourceWatch() -> ResourceWatch? {
        let handlers = ResourceWatch.Handlers(
            processes: { [weak self] in self?.processes(of: $0) ?? [] },
            kill: { [weak self] in self?.killAtOnce($0, because: $1) },
            killMember: { [weak self] in self?.killMember(of: $0) })
        return ResourceWatch(configuration, cgroups, tasks, handlers: handlers)
    }

    /// On the container's queue, once its processes are gone: frees what it has filled the disk with.
    ///
    /// - Returns: Why it was killed; `nil` if its exit is its own.
    func settleVerdict(on paths: ContainerPaths, code: Int32) -> ResourceWatch.Verdict? {
        let wasKilledByKernel = ranOutOfMemory(paths, code: code)
        guard let verdict = resourceWatch?.verdict(on: paths, wasKilledByKernel: wasKilledByKernel)
        else { return nil }
        if verdict.cause == .filledDisk {
            // The results of a program that succeeded go only if the node cannot work otherwise.
            let mustGo = code != 0 || DiskSpace(of: configuration.dataDirectory)?.isFull == true
            Files.remove("\(paths.layer)/upper")
            if verdict.largePlaces.contains(.log), mustGo {
                rotation.sync { trim(paths.id, toAtMost: ContainerRunner.logEndSizeBytes) }
            }
            if verdict.largePlaces.contains(.work), mustGo {
                workFolders.change(paths.id) { Files.remove(paths.work.root) }
            }
        } else if code != 128 + SIGKILL, !wasKilledByKernel {
            return nil
        }
        return code == 0 ? nil : verdict
    }

    /// Not on the container's queue, which may be busy; does not wait.
    private func killAtOnce(_ id: ContainerID, because cause: EndCause) {
        let paths = ContainerPaths(id, configuration)
        guard !Files.exists(paths.exitFile), let sandbox = sandbox(of: paths) else { return }
        // The program first, which must not see its children die and exit in its own way. The rest
        // need not wait until the first process of the namespace gets a core.
        if let program = program(of: paths) { Glibc.kill(program, SIGKILL) }
        sandbox.kill()
        for process in processes(of: paths) where sandbox.contains(process) {
            Glibc.kill(process, SIGKILL)
        }
        // A cause of the core's, such as a cancel, stands.
        guard !Files.exists(paths.endCauseFile) else { return }
        try? Files.write(Array(cause.rawValue.utf8), to: paths.endCauseFile)
    }

    /// `magpie-chunk` takes this signal for the order, if it is queued.
    private func killMember(of id: ContainerID) {
        guard let program = program(of: ContainerPaths(id, configuration)) else { return }
        sigqueue(program, SIGURG, sigval(sival_int: 0))
    }
}

extension EndCause {
    /// Whether the container was killed for lack of memory.
    var isLackOfMemory: Bool { self == .outOfMemory || self == .displaced }
}
