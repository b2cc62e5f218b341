import Glibc
import Model

/// Where one container keeps its things.
struct ContainerPaths: Sendable {
    let id: ContainerID
    /// Bundle, sockets and marks; below the run directory.
    let bundle: String
    /// The writable layer.
    let layer: String
    /// The log's segments.
    var log: String
    var exits: String
    /// What the runtime notes of it.
    let runtime: String
    /// Its cgroup if it named its memory.
    let ownGroup: String
    /// Its cgroup otherwise.
    let sharedGroup: String

    init(_ id: ContainerID, _ configuration: RunnerConfiguration) {
        self.id = id
        let name = id.description
        bundle = "\(configuration.runDirectory)/bundles/\(name)"
        layer = "\(configuration.dataDirectory)/layers/\(name)"
        log = "\(configuration.dataDirectory)/logs/\(name)"
        exits = "\(configuration.runDirectory)/exits"
        runtime = "\(configuration.runDirectory)/runtime/\(name)"
        ownGroup = "\(configuration.nodeGroup)/\(name)"
        sharedGroup = "\(configuration.sharedGroup)/\(name)"
    }

    /// Its cgroup once it is made; the kernel is asked, so this also holds without a bundle.
    var group: String { Cgroups.exists(sharedGroup) ? sharedGroup : ownGroup }
    var exitFile: String { "\(exits)/\(id)" }
    /// Where the bundle is while it is removed.
    var removedBundle: String { "\(bundle).removed" }
    var configurationFile: String { "\(bundle)/config.json" }
    var rootfs: String { "\(bundle)/rootfs" }
    /// Where the launcher pins the root file system that a task asked for, below the writable layer.
    var lower: String { "\(bundle)/lower" }
    /// Where it pins a volume, counted from 0.
    func volume(_ index: Int) -> String { "\(bundle)/volume-\(index)" }
    /// Where it pins one of the node's own files, counted from 0.
    func ownFile(_ index: Int) -> String { "\(bundle)/file-\(index)" }
    /// The list of a chunk's members; in the layer, since it may be too large for the run directory.
    var memberFile: String { "\(layer)/members" }
    /// Says how many members share the log, if several do.
    var memberCountMark: String { "\(log)/members" }
    /// The task's `/work`; in the layer, so that the layer's disk limit and ID mapping apply.
    var work: WorkFolder { WorkFolder(directory: "\(layer)/files", container: self) }
    /// Where the launcher pins that folder; it exists only for a container that has one.
    var workPin: String { "\(bundle)/work" }
    /// Made before the runtime is asked to start the program.
    var startedMark: String { "\(bundle)/started" }
    /// The pipe at which a container that was made waits for its start; the runtime removes it then.
    var startGate: String { "\(runtime)/exec.fifo" }
    /// Where a later daemon puts that pipe, so that nobody lets the program go any more.
    var closedGate: String { "\(runtime)/exec.closed" }
    /// Exists if the program runs under `magpie-chunk --parent`.
    var parentMark: String { "\(bundle)/parent" }
    /// Exists if `/work` is the submitter's folder, as with `--here`.
    var hereMark: String { "\(bundle)/here" }
    /// Exists if the task has `--delete`.
    var deleteMark: String { "\(bundle)/delete" }
    /// Names the submitter's locale, if the container has another in its place.
    var missingLocaleFile: String { "\(bundle)/missing-locale" }
    /// The exit code of a program whose exit a stop holds back.
    var heldExitFile: String { "\(bundle)/held-exit" }
    /// The container's `MemoryPeak` so far.
    var memoryPeakFile: String { "\(bundle)/memory-peak" }
    var failureMark: String { "\(bundle)/failure" }
    /// Says why the node was about to end the container, if it was: an `EndCause`.
    var endCauseFile: String { "\(bundle)/end-cause" }
    var endedMark: String { "\(log)/ended" }
    /// The digest of the tree that holds the log, once there is one.
    var storedLogMark: String { "\(log)/stored" }
    var pidFile: String { "\(bundle)/pid" }
    var monitorPidFile: String { "\(bundle)/conmon.pid" }
    var sandboxFile: String { "\(bundle)/sandbox" }
    /// The container's `DeviceRecord`, if it has devices.
    var deviceFile: String { "\(bundle)/devices" }
    /// Where crun puts the error output of the devices' hooks.
    var hookLog: String { "\(bundle)/hooks.err" }
    /// Where the runtime writes its own warnings and errors, apart from the program's output.
    var runtimeLog: String { "\(bundle)/runtime.log" }
    /// The number of the project that limits the writable layer, if one does.
    var projectFile: String { "\(layer)/project" }
    /// Says what the program reads, when it reads something: a `AttachSession.Kind`.
    var inputMark: String { "\(bundle)/input" }
    /// The number of the signal with which the image asks its program to end, if it names one.
    var stopSignalFile: String { "\(bundle)/stop-signal" }

    /// Why the node was about to end the container, if it was.
    var endCause: EndCause? {
        guard let cause = Files.text(endCauseFile).flatMap({ EndCause(text: $0) }) else {
            return nil
        }
        return cause != .forfeited && hasExitedBeforeStop ? nil : cause
    }

    /// Whether a stop has ended only the wait for the processes that the program had left behind.
    var hasExitedBeforeStop: Bool {
        Files.exists(endCauseFile) && LeftoverNotes(of: self).hasExitedBeforeStop
    }

    /// Keeps why the node ends the container; a program that has ended did so by itself.
    func note(_ cause: EndCause) {
        // In one step: an earlier cause is better than half of this one.
        if !Files.exists(exitFile) { try? Files.replace(endCauseFile, with: cause.text.utf8) }
    }

    /// How many members share the log; `nil` for the log of one program.
    var memberCount: Int? {
        Files.number(memberCountMark).flatMap { ArraySpec.chunkSizes.contains($0) ? $0 : nil }
    }

    /// The signal that asks the program to end: the task's own, its image's, or SIGTERM.
    func stopSignal(chosen: Int32?) -> Int32 {
        chosen ?? Files.text(stopSignalFile).flatMap { SignalName.number($0) } ?? SIGTERM
    }

    /// The code that the monitor has noted, once the program has exited.
    ///
    /// A kill during a held exit ends the program's `parent` before that can pass the code on.
    var exitCode: Int32? {
        Files.number(exitFile).map { $0 == 128 + SIGKILL ? Files.number(heldExitFile) ?? $0 : $0 }
    }

    /// Whether the program was let go, which it waits for in a container that is made.
    ///
    /// A daemon that died between its mark and the runtime's start has started nothing.
    var wasStarted: Bool {
        Files.exists(startedMark) && !Files.exists(startGate)
            && !Files.exists(closedGate)
    }

    func makeDirectories() throws(RunnerError) {
        for directory in [rootfs, layer, log] { try Files.makeDirectory(directory, mode: 0o755) }
    }

    /// Tells whoever reads the log, if there is one, that nobody writes into it any more.
    func markLogEnded() { try? Files.write([], to: endedMark) }

    // MARK: Processes, whose IDs are used again: none is trusted alone

    /// The container's namespace, if it has not ended.
    var sandbox: Sandbox? { recordedSandbox.flatMap { $0.isAlive ? $0 : nil } }

    /// The namespace that was made for the container, whatever has become of it.
    var recordedSandbox: Sandbox? {
        guard let words = Files.text(sandboxFile)?.split(separator: " "), words.count == 3
        else { return nil }
        return Sandbox(words[..<2].joined(separator: " "))
    }

    /// The container's program, if it still runs in the container's namespace; before its start and
    /// after its exit, its `parent`.
    var program: pid_t? {
        guard let parent else { return firstProcess }
        let child = Files.text("/proc/\(parent)/task/\(parent)/children").flatMap {
            pid_t($0.prefix(while: \.isNumber))
        }
        return child.flatMap { sandbox?.contains($0) == true ? $0 : nil } ?? parent
    }

    /// The `magpie-chunk` that runs the container's only program, if it has one.
    var parent: pid_t? { Files.exists(parentMark) ? firstProcess : nil }

    /// The process that the runtime has made.
    private var firstProcess: pid_t? {
        Files.number(pidFile).flatMap { sandbox?.contains($0) == true ? $0 : nil }
    }

    /// The monitor, if the process with its ID is really it.
    var monitor: pid_t? {
        guard let pid: pid_t = Files.number(monitorPidFile),
            let line = Files.read("/proc/\(pid)/cmdline")
        else { return nil }
        return line.split(separator: 0).contains { $0.elementsEqual("\(id)".utf8) } ? pid : nil
    }
}
