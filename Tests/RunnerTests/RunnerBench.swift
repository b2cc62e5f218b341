import CShims
import Foundation
import Model
import TestSupport
import Testing

@testable import Runner

/// A runner in its own folder, which is cleaned up completely when the test ends.
final class RunnerBench: @unchecked Sendable {
    let folder: String
    private(set) var runner: ContainerRunner
    private let lock = NSLock()
    private var seen: [ContainerID: [ContainerEvent]] = [:]
    private var pump: Task<Void, Never>?
    private var lastIndex: UInt64 = 0

    private let settings: (inout RunnerConfiguration) -> Void

    private init(
        _ directory: String, _ settings: @escaping (inout RunnerConfiguration) -> Void
    ) throws {
        self.settings = settings
        folder = directory + "/magpie-runner-\(UUID().uuidString)"
        runner = try RunnerBench.runner(folder, settings)
        runner.arm(until: Instant(nanoseconds: magpie_boottime()) + .seconds(600))
        listen()
    }

    private static func runner(
        _ folder: String, _ settings: (inout RunnerConfiguration) -> Void
    ) throws -> ContainerRunner {
        try Files.makeDirectory(folder)
        var configuration = try RunnerConfiguration(
            dataDirectory: folder, nodeName: "bench",
            runtime: ProcessInfo.processInfo.environment["MAGPIE_TEST_RUNTIME"],
            volumesAllowed: [folder + "/allowed", folder + "/root", "/usr"])
        settings(&configuration)
        return try ContainerRunner(configuration: configuration)
    }

    static func run(
        in directory: String = FileManager.default.temporaryDirectory.path,
        with settings: @escaping (inout RunnerConfiguration) -> Void = { _ in },
        _ body: (RunnerBench) async throws -> Void
    ) async throws {
        let bench = try RunnerBench(directory, settings)
        do {
            try await body(bench)
        } catch {
            bench.remove()
            throw error
        }
        let configuration = bench.runner.configuration
        bench.remove()
        let mounts = Files.text("/proc/self/mounts") ?? ""
        let group = "/sys/fs/cgroup/pids/magpie-\(configuration.groupName)"
        let left =
            Files.names(in: configuration.runDirectory)
            + (Files.exists(configuration.runDirectory) ? [configuration.runDirectory] : [])
            + (Files.exists(group) ? [group] : [])
            + (mounts.contains(bench.folder) ? ["mounts"] : [])
        guard left.isEmpty else {
            throw NeverHappened(description: "this was left behind of \(bench.folder): \(left)")
        }
    }

    private func remove() {
        runner.shutdown()
        pump?.cancel()
        runner.purge()
        Files.remove(folder)
    }

    /// Whether resource-heavy tests run at full size.
    static let isThorough = ProcessInfo.processInfo.environment["MAGPIE_TEST_THOROUGH"] != nil

    /// A new runner on the same folder, as after a restart of the daemon.
    func restart() throws {
        // Stop the old runner's background work, as a dead daemon's would stop.
        part(ContainerWatcher.self).stop()
        resources.watch?.stop()
        part(ContainerCheckpoints.self).endAll()
        part(ContainerWorkers.self).forgetAll()
        runner = try RunnerBench.runner(folder, settings)
        runner.arm(until: Instant(nanoseconds: magpie_boottime()) + .seconds(600))
        lock.withLock { seen = [:] }
        listen()
    }

    private func listen() {
        let events = runner.events
        pump = Task { [weak self] in
            for await (id, event) in events {
                self?.lock.withLock { self?.seen[id, default: []].append(event) }
            }
        }
    }

    /// Gives the node a lease of this length from now on.
    func arm(for duration: Duration) {
        runner.arm(until: Instant(nanoseconds: magpie_boottime()) + duration)
    }

    func paths(_ id: ContainerID) -> ContainerPaths { ContainerPaths(id, runner.configuration) }

    /// A container's processes, except its namespace's init.
    func processes(_ id: ContainerID) -> [pid_t] {
        // Leave out the program's parent process, which is Magpie's and not the task's.
        let parent = paths(id).parent
        return runtime.processes.all(of: paths(id)).filter { $0 != parent }
    }

    /// Whether tasks get cgroups; tests that inspect them are skipped otherwise.
    static let hasGroups = RootlessUser.current == nil

    /// The guard that listens on this runner's socket, if one does.
    var guardProcess: pid_t? { guardProcess(on: "guard.sock") }

    func guardProcess(on name: String) -> pid_t? {
        let socket = Array("\(runner.configuration.runDirectory)/\(name)".utf8)
        return Files.names(in: "/proc").compactMap { pid_t($0) }.first { process in
            let words = Files.read("/proc/\(process)/cmdline")?.split(separator: 0) ?? []
            // Exclude the namespaces' init processes, which are forks of the guard.
            return words.last.map(Array.init) == socket
                && Files.text("/proc/\(process)/comm") == "magpie-guard"
        }
    }

    static func isRunning(_ process: pid_t) -> Bool {
        guard let text = Files.text("/proc/\(process)/stat") else { return false }
        return !text.contains(") Z ")
    }

    func newID() -> ContainerID {
        lastIndex += 1
        var generator = SystemRandomNumberGenerator()
        let task = TaskID(at: WallTime(milliseconds: 1), using: &generator)
        return ContainerID(task: task, token: FencingToken(generation: 1, index: lastIndex))
    }

    func create(_ id: ContainerID, _ spec: TaskSpec) async throws {
        runner.perform(id, .create(spec))
        try await self.await(id) { $0 == .created || $0.isEnd }
        let end = lock.withLock { seen[id]?.last { $0.isEnd } }
        if case .failed(let failure) = end { throw NeverHappened(description: failure.message) }
    }

    func start(_ id: ContainerID, _ spec: TaskSpec) async throws {
        try await create(id, spec)
        runner.perform(id, .start)
        try await self.await(id) { $0 == .started }
    }

    func finish(_ id: ContainerID, _ spec: TaskSpec) async throws -> ContainerEvent {
        runner.perform(id, .create(spec))
        try await self.await(id) { $0 == .created || $0.isEnd }
        runner.perform(id, .start)
        return try await end(of: id)
    }

    func end(
        of id: ContainerID, within limit: Duration = patience
    ) async throws -> ContainerEvent {
        try await self.await(id, within: limit) { $0.isEnd }
        let end = lock.withLock { seen[id]?.last { $0.isEnd } }
        return try #require(end)
    }

    func usage(of id: ContainerID) -> ResourceUsage? {
        for case .used(let usage) in lock.withLock({ seen[id] ?? [] }) { return usage }
        return nil
    }

    /// Why the runner killed a container, if it did.
    func killCause(of id: ContainerID) -> EndCause? {
        for case .killed(let cause) in lock.withLock({ seen[id] ?? [] }) { return cause }
        return nil
    }

    /// The pause events reported for a container since the last call.
    func takePauseNews(of id: ContainerID) -> [PauseNews] {
        lock.withLock {
            defer { seen[id]?.removeAll { if case .pause = $0 { true } else { false } } }
            return seen[id, default: []].compactMap {
                if case .pause(let news) = $0 { news } else { nil }
            }
        }
    }

    func notes(of id: ContainerID) -> [String] {
        lock.withLock { seen[id] ?? [] }.compactMap {
            if case .noted(let text) = $0 { text } else { nil }
        }
    }

    func await(
        _ id: ContainerID, within limit: Duration = patience,
        _ condition: @escaping (ContainerEvent) -> Bool
    ) async throws {
        try await eventually("\(id): \(lock.withLock { seen[id] ?? [] })", within: limit) {
            lock.withLock { seen[id] ?? [] }.contains(where: condition)
        }
    }

    /// How much of the disk the files of a directory take, in bytes.
    static func diskUse(of directory: String) -> UInt64 {
        Files.names(in: directory).reduce(0) { sum, name in
            var status = stat()
            guard stat("\(directory)/\(name)", &status) == 0 else { return sum }
            return sum + UInt64(status.st_blocks) * 512
        }
    }

    /// The output before a log's first gap; `nil` if it has none.
    func logBeforeGap(_ id: ContainerID) async -> [LogEntry]? {
        var (entries, start) = ([LogEntry](), LogStart.at(.beginning))
        while let chunk = await runner.readLog(id, from: start, waitAtMost: .zero) {
            if chunk.hasGap(after: start) { return entries }
            if chunk.entries.isEmpty { break }
            entries += chunk.entries
            start = .at(chunk.next)
        }
        return nil
    }

    /// Reads a log to its end, or until the test is canceled.
    func log(_ id: ContainerID) async -> [LogEntry] {
        var entries: [LogEntry] = []
        var cursor = LogCursor.beginning
        while let chunk = await runner.readLog(id, from: .at(cursor), waitAtMost: .seconds(20)) {
            entries += chunk.entries
            cursor = chunk.next
            if chunk.isEnd || Task.isCancelled { break }
        }
        return entries
    }
}

extension ContainerEvent {
    var isVanished: Bool {
        if case .vanished = self { true } else { false }
    }

    var isEnd: Bool {
        switch self {
        case .created, .started, .noted, .used, .stopped, .killed, .exitedBeforeStop, .pause: false
        case .exited, .failed, .vanished, .declined: true
        }
    }
}
