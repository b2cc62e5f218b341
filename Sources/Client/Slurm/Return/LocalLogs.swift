import APIClient
import Console
import ControlAPI
import Foundation
import Glibc
import JobRuntime
import OperatingSystem
import Workspace

/// The files of a batch job's `--output` and `--error` that the job cannot reach.
///
/// The job writes to its task's log instead, from which the client makes the files.
struct LocalLogs: Codable {
    /// The absolute patterns of the files for the log's two streams.
    private var output, error: String?
    private let appends: Bool

    /// Finds those files; `nil` if there are none.
    ///
    /// - Throws: `ClientFailure` if this user could not write one.
    init?(_ arguments: SlurmArguments, in folder: JobFolder) throws {
        func pattern(_ option: String) throws -> String? {
            guard let file = arguments[option], folder.place(of: file) == nil else { return nil }
            let path = LocalPath(file, in: folder.path).path
            let known = LocalPath(path).ancestry.first { LocalPath($0).type != nil } ?? "/"
            let isWhole = known == LocalPath(path).normalized
            guard LocalPath(known).type == (isWhole ? S_IFREG : S_IFDIR), access(known, W_OK) == 0,
                !path.lies(in: "/dev") || path.lies(in: "/dev/shm")
            else {
                throw ClientFailure(
                    "--\(option) \(file): neither the job nor you can write a file there; name another"
                )
            }
            return path
        }
        output = try pattern("output")
        error = try pattern("error")
        appends = try arguments.openMode == "a"
        if output == nil, error == nil { return nil }
    }

    /// The files that the job writes to instead, by the option's name.
    var places: [String: String] {
        var places: [String: String] = [:]
        if output != nil { places["output"] = "/dev/stdout" }
        if error != nil { places["error"] = error == output ? "/dev/stdout" : "/dev/stderr" }
        return places
    }

    var patterns: [String] { [output, error].compactMap { $0 }.distinct }

    /// Writes the files of an ended job or member; `isLast` marks the last member of an array.
    ///
    /// - Throws: `JobLoss` if the node has cut the log.
    func write(for run: TaskView, isLast: Bool, _ connection: Connection) async throws {
        guard run.started != nil else { return }
        func open(_ pattern: String) throws -> Descriptor {
            let paths = JobOutput.paths(for: pattern, of: run, in: run)
            return try OutputPattern.create(
                isLast ? paths[paths.count - 1] : paths[0], appends: appends)
        }
        let outputFile = try output.map(open)
        let errorFile = try error == output ? outputFile : error.map(open)
        var selection = LogSelection()
        selection.rank = run.ranks == nil ? nil : 0
        var feed = LogFeed(of: run.id, selection, connection)
        let ending = try await feed.read(follows: true) { frame in
            // The supervisor's own errors go to the log's standard error.
            let file = frame.stream == "stderr" ? errorFile ?? outputFile : outputFile
            guard let file, let data = frame.data, !file.write(Array(data)) else { return }
            throw ClientFailure(errno: errno, to: "write \(patterns.joined(separator: " or "))")
        }
        if let gap = ending.gap { throw ClientFailure(gap) }
        guard ending.hasGap else { return }
        throw JobLoss(
            cause:
                "its node has cut its output; name a file in the job's folder, or raise the nodes' log-max"
        )
    }
}
