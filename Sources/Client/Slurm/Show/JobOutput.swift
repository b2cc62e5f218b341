package import APIClient
import Console
package import ControlAPI
import JobRuntime
import Model
import OperatingSystem
import Glibc
import Workspace

/// Prints a batch job's output for `client logs`: the files of its `--output` and `--error`.
///
/// They come from the job's copy of its folder, or else from the shared folder on this machine.
package struct JobOutput {
    /// A file at one moment.
    private struct Content {
        let path: String
        let sizeBytes: UInt64
        let read: (_ offset: UInt64, _ count: Int) async throws -> [UInt8]
    }

    /// How far one file was printed.
    private struct Place {
        var offset: UInt64?
        var attempt = 0
        var isAtLineStart = true
    }

    private let job: TaskView
    private let selection: LogSelection
    private let api: BlobAPI
    /// The patterns of the selected files, each with the descriptor that gets it.
    private let streams: [(pattern: String, descriptor: Int32)]
    /// Whether each line begins with its member's index.
    package var isTagged = false
    /// The files by their paths; in a shared folder, several members may write to one.
    private var places: [String: Place] = [:]
    private var told: Set<String> = []

    private static let blockSizeBytes = 8 << 20
    private static let tailBlockSizeBytes: UInt64 = 256 << 10
    /// The range of seconds between two reads of a running job; it grows by 1 s for every 30 reads.
    private static let pauses = 1...10
    /// How many different notices about unreadable files are printed.
    private static let noticeCountMax = 5

    /// Prepares to print; `nil` unless the task is a batch job, and `selection` includes its script.
    package init?(of task: TaskView, _ selection: LogSelection, _ connection: Connection) {
        guard task.isSlurmJob, task.spec != nil, let output = task[.output],
            selection.rank ?? 0 == 0
        else { return nil }
        var all: [(pattern: String, descriptor: Int32)] = [(output, 1)]
        if let error = task[.error], error != output { all.append((error, 2)) }
        let logged = task[.logged]?.fields(separatedBy: ",") ?? []
        streams = all.filter {
            !["/dev/null", "none"].contains($0.pattern)
                && !logged.contains($0.descriptor == 1 ? "output" : "error")
                && (selection.isError == nil || selection.isError == ($0.descriptor == 2))
        }
        (job, self.selection, api) = (task, selection, BlobAPI(connection))
    }

    /// Prints the output so far or, with `follows`, until the job ends; an array's in order of index.
    package mutating func print(follows: Bool) async throws {
        if let attempt = selection.attempt, Int(attempt) != job.attempt {
            return Output.notice("a job's output file is only shown for its last attempt")
        }
        if selection.hasTimes || selection.since != nil || selection.until != nil {
            Output.notice(
                "a job's output file has no times, so --timestamps, --since and --until do not apply to it"
            )
        }
        if selection.isError != nil, job[.error] == nil {
            Output.notice("the job has no --error, so its errors are part of its standard output")
        }
        guard let array = job.spec?.array, job.member == nil else {
            return try await print(job, follows: follows)
        }
        guard follows else {
            let begun = try await JobList(api.connection).jobs(
                of: TaskBrief(job), in: Set(JobState.allCases))
            for member in begun.compactMap(\.run) {
                try await print(api.connection.task(member.id), follows: false)
            }
            return
        }
        for index in try IndexRanges(array.indices).indices {
            try await print(api.connection.task("\(job.id)_\(index)"), follows: true)
        }
    }

    private mutating func print(_ first: TaskView, follows: Bool) async throws {
        var run = first
        if job.spec?.files != nil { places = [:] }
        for round in 0... {
            let isLast = !follows || run.isTerminal
            for (pattern, descriptor) in streams
            where run.state == .running || run.isTerminal && run.started != nil {
                guard let content = await content(of: pattern, in: run, isLast: isLast) else {
                    continue
                }
                // A file that appears later is all new, whatever `--tail` says.
                var place = places[content.path] ?? Place(offset: round == 0 ? nil : 0)
                try await print(content, of: run, to: descriptor, from: &place)
                places[content.path] = place
            }
            guard !isLast else { return }
            let pause = min(Self.pauses.lowerBound + round / 30, Self.pauses.upperBound)
            run = try await Outage.outlast { [api, id = run.id] in
                try await api.connection.task(id, waiting: pause, timeout: .seconds(30 + pause))
            }
        }
    }

    private func print(
        _ content: Content, of run: TaskView, to descriptor: Int32, from place: inout Place
    ) async throws {
        if let offset = place.offset, offset > 0,
            offset > content.sizeBytes || place.attempt != run.attempt
        {
            Output.notice("the job has begun its output file anew")
            place.offset = 0
        }
        place.attempt = run.attempt
        if place.offset == nil { place.offset = try await startOfTail(in: content) }
        let tag = Array((isTagged ? "\(run.member?.index ?? 0)\t" : "").utf8)
        while let offset = place.offset, offset < content.sizeBytes {
            let count = min(Self.blockSizeBytes, Int(clamping: content.sizeBytes - offset))
            var bytes = try await content.read(offset, count)
            guard !bytes.isEmpty else { return }
            place.offset = offset + UInt64(bytes.count)
            if !tag.isEmpty {
                bytes = bytes.flatMap { byte in
                    defer { place.isAtLineStart = byte == UInt8(ascii: "\n") }
                    return (place.isAtLineStart ? tag : []) + [byte]
                }
            }
            do {
                try Output.deliver(bytes, to: descriptor)
            } catch {
                throw error.ending(errorCode: 1)
            }
        }
    }

    /// The offset of the first line that `--tail` selects.
    private func startOfTail(in content: Content) async throws -> UInt64 {
        guard var wanted = selection.tail, content.sizeBytes > 0 else { return 0 }
        guard wanted > 0 else { return content.sizeBytes }
        // A newline at the very end begins no line.
        var end = content.sizeBytes - 1
        while end > 0 {
            let start = end - min(end, Self.tailBlockSizeBytes)
            let bytes = try await content.read(start, Int(end - start))
            for position in bytes.indices.reversed() where bytes[position] == UInt8(ascii: "\n") {
                wanted -= 1
                if wanted == 0 { return start + UInt64(position) + 1 }
            }
            end = start
        }
        return 0
    }

    /// A job's or member's file as it is now; at the last try, a notice says why there is none.
    private mutating func content(of pattern: String, in run: TaskView, isLast: Bool) async
        -> Content?
    {
        let (folder, isShared) = (job[.folder] ?? "/", job.spec?.files == nil)
        let paths = Self.paths(for: pattern, of: run, in: job).map {
            LocalPath(LocalPath($0, in: folder).path).normalized
        }
        var cause =
            isShared
            ? "this machine has no such file; read it where the shared folder is mounted"
            : run.isTerminal ? "the job has left no such file" : "the job has no such file just now"
        for path in paths {
            do {
                if !isShared,
                    let place = JobFolder.place(
                        of: path, inCopyOf: job.spec?.resultFolder ?? folder),
                    let file = try await TaskFile(place, of: run, api)
                {
                    return Content(path: path, sizeBytes: file.sizeBytes, read: file.bytes)
                }
                guard isShared, let status = Files.target(path), status.isFile else { continue }
                let file = try Descriptor(reading: path)
                // Opening the file has refreshed the size that a network file system caches.
                return Content(path: path, sizeBytes: UInt64(file.rawStatus?.st_size ?? 0)) {
                    file.read(offset: $0, limit: $1) ?? []
                }
            } catch {
                cause = ClientFailure(error).message
            }
        }
        let text = "cannot show the job's output, \(Shell.quoted(paths[0])): \(cause)"
        if isLast, told.count < Self.noticeCountMax, told.insert(text).inserted {
            Output.notice(text)
        }
        return nil
    }

    /// The paths that the supervisor may have made of a pattern.
    ///
    /// An array's last member has the array's own number, but a retry does not show which is last.
    static func paths(for pattern: String, of run: TaskView, in job: TaskView) -> [String] {
        let (array, index) = (JobNumber.of(run.member?.array ?? run.id), run.member?.index)
        let numbers = index.map { [JobNumber.of(member: $0, in: array, last: nil)] } ?? []
        return (numbers + [array]).map { number in
            OutputPattern(pattern)?.path(forScriptWith: [
                "SLURM_JOB_ID": "\(number)", "SLURM_ARRAY_JOB_ID": "\(array)",
                "SLURM_ARRAY_TASK_ID": index?.description, "SLURM_NODEID": "0", "SLURM_PROCID": "0",
                "SLURMD_NODENAME": run.ranks?.first?.node ?? run.node,
                "SLURM_JOB_USER": job.submitter, "SLURM_JOB_NAME": job[.name],
            ]) ?? pattern
        }.distinct
    }
}
