import Foundation
import Glibc
import Subprocess
import SystemPackage

/// Sends one folder with each tool in turn.
struct FilesTrial {
    /// What is timed; the raw values are keys of the report.
    enum Step: String, CaseIterable {
        case tar, rsync, magpie
        case rsyncUnchanged = "rsync_unchanged"
        case magpieUnchangedAcknowledged = "magpie_unchanged_acknowledged"
        case magpieUnchanged = "magpie_unchanged"
    }

    struct Round {
        var seconds: [Step: Double] = [:]
        var clientPeakMiB = 0.0
    }

    let node: BenchNode
    let rsync: RsyncServer
    let folder: String

    private var scratch: String { "\(folder)/round" }
    private var source: String { "\(scratch)/source" }

    func run(_ workload: FilesWorkload, round: Int) async throws -> Round {
        for name in ["source", "tar", "rsync", "cache"] {
            try FileManager.default.createDirectory(
                atPath: "\(scratch)/\(name)", withIntermediateDirectories: true)
        }
        defer { try? FileManager.default.removeItem(atPath: scratch) }
        try workload.write(to: source)
        // Rotate the order of the three tools each round, so that each gets to go first.
        let cold: [Step] = [.tar, .rsync, .magpie]
        let steps =
            cold.indices.map { cold[($0 + round) % cold.count] }
            + [.rsyncUnchanged, .magpieUnchangedAcknowledged, .magpieUnchanged]
        var result = Round()
        for step in steps {
            try await settle()
            let begin = ContinuousClock.now
            let client = try await perform(step)
            result.seconds[step] = (.now - begin) / .seconds(1)
            result.clientPeakMiB = max(result.clientPeakMiB, client?.peakMiB ?? 0)
            if step == .magpieUnchangedAcknowledged, let task = client?.lastLine {
                try await node.client(["wait", task])
            }
        }
        return result
    }

    private func perform(_ step: Step) async throws -> (lastLine: String?, peakMiB: Double)? {
        switch step {
        case .tar: try await tar()
        case .rsync, .rsyncUnchanged: try await rsync.send(source, to: "round/rsync")
        case .magpie, .magpieUnchanged: return try await upload([])
        case .magpieUnchangedAcknowledged: return try await upload(["-d"])
        }
        return nil
    }

    /// Waits until the daemon has cleaned up after the last task and the disk has no backlog.
    private func settle() async throws {
        func ticks() -> Int {
            let text = try? String(contentsOfFile: "/proc/\(node.process)/stat", encoding: .utf8)
            return (text ?? "").split(separator: " ").dropFirst(13).prefix(2)
                .reduce(0) { $0 + (Int($1) ?? 0) }
        }
        for _ in 0..<100 {
            let before = ticks()
            try await Task.sleep(for: .milliseconds(300))
            if ticks() - before <= 1 { break }
        }
        try await SystemProgram.run("sync", ["--file-system", folder])
    }

    private func tar() async throws {
        let (sending, receiving) = try LoopbackListener().connection()
        let (source, target) = (source, "\(scratch)/tar")
        async let sent: Void = SystemProgram.run(
            "tar", ["-cf", "-", "-b", "256", "-C", source, "."],
            output: .fileDescriptor(sending, closeAfterSpawningProcess: true))
        try await SystemProgram.run(
            "tar", ["-xf", "-", "-b", "256", "-C", target],
            input: .fileDescriptor(receiving, closeAfterSpawningProcess: true))
        try await sent
    }

    private func upload(_ options: [String]) async throws -> (lastLine: String?, peakMiB: Double) {
        let arguments =
            ["run", "-N", "unix:\(node.directory)/api.sock"] + options
            + ["--upload", "\(source):data", "true"]
        let result = try await Subprocess.run(
            .path(BenchNode.path("client")), arguments: Arguments(arguments),
            environment: .inherit.updating(["XDG_CACHE_HOME": "\(scratch)/cache"]),
            workingDirectory: FilePath(scratch), input: .none, output: .sequence,
            error: .string(limit: 1 << 20)
        ) { execution in
            let process = execution.processIdentifier.value
            let peak = Task { await Self.peakMiB(of: process) }
            defer { peak.cancel() }
            var last: String?
            for try await line in execution.standardOutput.strings() {
                last = line.trimmingCharacters(in: .newlines)
            }
            peak.cancel()
            return (last, await peak.value)
        }
        guard result.terminationStatus.isSuccess else {
            throw BenchFailure("client \(arguments): \(result.standardError)")
        }
        return result.closureResult
    }

    /// Polls a process's peak memory until the caller cancels; the value cannot be read once the
    /// process has exited.
    private static func peakMiB(of process: Int32) async -> Double {
        var peak = 0.0
        while (try? await Task.sleep(for: .milliseconds(50))) != nil {
            peak = max(peak, ProcessMemory(of: process).peakMiB)
        }
        return peak
    }
}

/// A program on the `PATH`.
enum SystemProgram {
    static func run(
        _ name: String, _ arguments: [String], input: some InputProtocol = .none,
        output: some OutputProtocol = .discarded
    ) async throws {
        let result = try await Subprocess.run(
            .name(name), arguments: Arguments(arguments), input: input, output: output,
            error: .string(limit: 1 << 20))
        guard result.terminationStatus.isSuccess else {
            throw BenchFailure("\(name) \(arguments): \(result.standardError)")
        }
    }
}
