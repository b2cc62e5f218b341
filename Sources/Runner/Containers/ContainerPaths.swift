import Foundation
import Glibc
import Model

struct ContainerPaths: Sendable {
    let id: ContainerID
    /// The directory with the OCI bundle, sockets and marker files; below the run directory.
    let bundle: String
    /// The writable layer.
    let layer: String
    /// The directory of the log's segments.
    var log: String
    var exits: String
    /// The OCI runtime's state directory for the container.
    let runtime: String
    /// The container's cgroup if its task set a memory limit.
    let ownGroup: String
    /// The container's cgroup if its task set no memory limit.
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

    /// The created container's cgroup; looked up in the kernel, so it works without a bundle.
    var group: String { Cgroups.exists(sharedGroup) ? sharedGroup : ownGroup }
    var exitFile: String { "\(exits)/\(id)" }
    /// Where the bundle is while it is removed.
    var removedBundle: String { "\(bundle).removed" }
    var configurationFile: String { "\(bundle)/config.json" }
    var rootfs: String { "\(bundle)/rootfs" }
    /// Where the launcher bind-mounts the task's root file system, as the overlay's lower layer.
    var lower: String { "\(bundle)/lower" }
    /// Where the launcher bind-mounts a volume, counted from 0.
    func volume(_ index: Int) -> String { "\(bundle)/volume-\(index)" }
    /// Where the launcher bind-mounts the entry of `ContainerPlan.ownFiles` at `index`.
    func ownFile(_ index: Int) -> String { "\(bundle)/file-\(index)" }
    /// The file that lists a chunk's array members.
    ///
    /// It is stored with the writable layer, since it may be too large for the run directory.
    var memberFile: String { "\(layer)/members" }
    /// The file with the number of array members that share the log, if several do.
    var memberCountMark: String { "\(log)/members" }
    /// The host folder of the task's `/work`; it is inside the writable layer, so that the layer's
    /// disk quota and ID mapping apply.
    var work: WorkFolder { WorkFolder(directory: "\(layer)/files", container: self) }
    /// The folder with the private upper layer of each installed folder, at `INDEX/upper`.
    var softwareLayers: String { "\(layer)/software" }
    /// The paths at which the launcher bind-mounts the task's home and its persistent cache.
    var homePin: String { "\(bundle)/home" }
    /// Where the launcher mounts one of `TaskHome.outside`.
    func outsidePin(_ index: Int) -> String { "\(bundle)/outside-\(index)" }
    /// The record of `LayerResults`.
    var layerResultsFile: String { "\(layer)/results" }
    /// Exists if the task fails when a pattern of `--download` matches nothing.
    var patternsMark: String { "\(bundle)/needs-matches" }
    var cachePin: String { "\(bundle)/cache" }
    /// Where the launcher bind-mounts `/work`; absent for a container without `/work`.
    var workPin: String { "\(bundle)/work" }
    /// A marker file, created before the runtime is asked to start the program.
    var startedMark: String { "\(bundle)/started" }
    /// The FIFO on which a created container waits to start; the runtime removes it at the start.
    var startGate: String { "\(runtime)/exec.fifo" }
    /// Where a restarted daemon moves `startGate`, so that the program can no longer start.
    var closedGate: String { "\(runtime)/exec.closed" }
    /// Exists if the program runs under `magpie-chunk --parent`.
    var parentMark: String { "\(bundle)/parent" }
    /// Exists if `/work` is the submitter's folder, as with `--here`.
    var hereMark: String { "\(bundle)/here" }
    /// Exists if the task has `--delete`.
    var deleteMark: String { "\(bundle)/delete" }
    /// The file that names the submitter's locale, if the container had to use a fallback.
    var missingLocaleFile: String { "\(bundle)/missing-locale" }
    /// The file with the program's exit code, if a stopping container outlives its program.
    var heldExitFile: String { "\(bundle)/held-exit" }
    /// The container's `MemoryPeak` so far.
    var memoryPeakFile: String { "\(bundle)/memory-peak" }
    var failureMark: String { "\(bundle)/failure" }
    /// The file with the `EndCause`, written before the node ends the container.
    var endCauseFile: String { "\(bundle)/end-cause" }
    var endedMark: String { "\(log)/ended" }
    /// The file with the digest of the log's stored tree, once there is one.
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
    /// The file with the quota project ID that limits the writable layer, if any.
    var projectFile: String { "\(layer)/project" }
    /// The file with the `AttachSession.Kind` of the program's input, if it has any.
    var inputMark: String { "\(bundle)/input" }
    /// Exists if a client has been at the program's input, or waited for the program to start.
    var clientMark: String { "\(bundle)/had-client" }
    /// The file with the image's stop signal number, if the image sets one.
    var stopSignalFile: String { "\(bundle)/stop-signal" }

    /// Why the node decided to end the container; `nil` if it did not.
    var endCause: EndCause? {
        guard let cause = Files.text(endCauseFile).flatMap({ EndCause(text: $0) }) else {
            return nil
        }
        return cause != .forfeited && hasExitedBeforeStop ? nil : cause
    }

    /// Whether the program had exited before the container was asked to stop.
    var hasExitedBeforeStop: Bool {
        Files.exists(endCauseFile) && LeftoverNotes(of: self).hasExitedBeforeStop
    }

    /// Records why the node is ending the container, unless the program has already exited.
    func note(_ cause: EndCause) {
        // Replace atomically, so that a failed write keeps the earlier cause.
        if !Files.exists(exitFile) { try? Files.replace(endCauseFile, with: cause.text.utf8) }
    }

    /// How many array members share the log; `nil` for the log of one program.
    var memberCount: Int? {
        Files.number(memberCountMark).flatMap { ArraySpec.chunkSizes.contains($0) ? $0 : nil }
    }

    /// The signal that asks the program to end: the task's own, its image's, or SIGTERM.
    func stopSignal(chosen: Int32?) -> Int32 {
        chosen ?? Files.text(stopSignalFile).flatMap { SignalName.number($0) } ?? SIGTERM
    }

    /// The exit code that conmon recorded, once the program has exited.
    ///
    /// If `magpie-chunk`, the program's parent, was killed before it could forward the code, the
    /// code is read from `heldExitFile`.
    var exitCode: Int32? {
        Files.number(exitFile).map { $0 == 128 + SIGKILL ? Files.number(heldExitFile) ?? $0 : $0 }
    }

    /// Whether the program was started, not just its container created.
    ///
    /// It is false if a daemon wrote `startedMark` but died before starting the program.
    var wasStarted: Bool {
        Files.exists(startedMark) && !Files.exists(startGate)
            && !Files.exists(closedGate)
    }

    func makeDirectories() throws(RunnerError) {
        for directory in [rootfs, layer, log] { try Files.makeDirectory(directory, mode: 0o755) }
    }

    /// Adds lines to the standard error of a program; conmon appends to the same file.
    func addToLog(_ lines: [String]) {
        let time = Date().ISO8601Format().dropLast() + ".000000000+00:00"
        let text = lines.map { "\(time) stderr F magpie: \($0)\n" }.joined()
        Files.send(text.utf8, to: "\(log)/log", flags: O_APPEND)
    }

    /// Marks the log as complete, for its readers.
    func markLogEnded() { try? Files.write([], to: endedMark) }

    // MARK: Processes (PIDs are reused, so each is verified)

    /// The container's PID namespace, if it is still alive.
    var sandbox: Sandbox? { recordedSandbox.flatMap { $0.isAlive ? $0 : nil } }

    /// The PID namespace recorded for the container, whether or not that namespace still exists.
    var recordedSandbox: Sandbox? {
        guard let words = Files.text(sandboxFile)?.split(separator: " "), words.count == 3
        else { return nil }
        return Sandbox(words[..<2].joined(separator: " "))
    }

    /// The program's PID; if the program is not running, the PID of its parent, `magpie-chunk`.
    var program: pid_t? {
        guard let parent else { return firstProcess }
        let child = Files.text("/proc/\(parent)/task/\(parent)/children").flatMap {
            pid_t($0.prefix(while: \.isNumber))
        }
        return child.flatMap { sandbox?.contains($0) == true ? $0 : nil } ?? parent
    }

    /// The PID of `magpie-chunk --parent`, if the container's program runs under it.
    var parent: pid_t? { Files.exists(parentMark) ? firstProcess : nil }

    /// The container's first process, as created by the runtime.
    private var firstProcess: pid_t? {
        Files.number(pidFile).flatMap { sandbox?.contains($0) == true ? $0 : nil }
    }

    /// The monitor's PID, verified against its command line.
    var monitor: pid_t? {
        guard let pid: pid_t = Files.number(monitorPidFile),
            let line = Files.read("/proc/\(pid)/cmdline")
        else { return nil }
        return line.split(separator: 0).contains { $0.elementsEqual("\(id)".utf8) } ? pid : nil
    }
}
