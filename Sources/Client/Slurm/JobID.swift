import APIClient
import Console
import ControlAPI
import JobRuntime
import Model

/// A job ID in Slurm's syntax: `81234`, or `81234_7` and `81234_[1-3]` for array members.
///
/// The number is the value of the task ID's last seven hexadecimal digits, so every task has a job
/// number, and no counter is needed.
struct JobID: Hashable, Sendable {
    let number: Int
    /// The selected array members; `nil` for all.
    private(set) var members: MemberIndices?

    /// The range from which new job numbers are drawn.
    ///
    /// The numbers are short, and their hexadecimal form cannot match the start of a task ID until
    /// the year 2109.
    private static let drawn = 0x040_0000...9_999_999
    /// How many random job numbers are tried in search of an unused one.
    private static let drawsMax = 32

    init(number: Int) { self.number = number }

    /// Parses a job ID; a step's ID, such as `81234.batch`, stands for its job.
    init(_ text: String) throws {
        // If this process runs in an array member and `text` is that member's `SLURM_JOB_ID`,
        // convert it to the form `81234_7`.
        let text =
            JobSite.current.flatMap {
                $0.id == text && $0.variables["SLURM_ARRAY_JOB_ID"] != text ? $0.memberName : nil
            } ?? text
        let parts = (text.fields(separatedBy: ".").first ?? "").fields(separatedBy: "_")
        guard (1...2).contains(parts.count), let number = UInt32(parts[0]) else {
            throw ClientFailure("Invalid job id \(text)")
        }
        self.number = Int(number)
        guard parts.count == 2, parts[1] != "*" else { return }
        guard let ranges = try? IndexRanges(parts[1].filter { !"[]".contains($0) }) else {
            throw ClientFailure("Invalid job id \(text)")
        }
        members = ranges.indices
    }

    /// Reads lists such as `12,13_[1,4]`.
    static func list(_ words: [String]) throws -> [JobID] {
        try SlurmText.items(of: words.joined(separator: ",")).map(JobID.init)
    }

    /// The ID for a new task, with a job number that neither a task nor a file has.
    static func newTask(
        avoiding used: UsedJobNumbers, _ connection: Connection,
        draw: (ClosedRange<Int>) -> Int = { .random(in: $0) }
    ) async throws -> String {
        for _ in 0..<drawsMax {
            let job = JobID(number: draw(drawn))
            guard !used.contains(job.number), try await job.task(connection) == nil else {
                continue
            }
            return String(TaskID.new().dropLast(JobNumber.digitCount)) + job.suffix
        }
        throw ClientFailure(
            "found no unused job ID; move old output files away, or shorten the nodes' --retain")
    }

    /// The task with this number, if there is one.
    ///
    /// - Throws: `ServerError` that names the tasks, if there are several.
    func task(_ connection: Connection) async throws -> TaskView? {
        try await connection.task(ofJob: number)
    }

    private var suffix: String {
        SlurmText.padded(String(number, radix: 16), JobNumber.digitCount, "0")
    }
}

/// The task labels that store the job fields which Slurm's commands show.
///
/// Labels are used because the API's task lists omit specs.
enum JobLabel: String {
    case name, partition, cpus, tasks, memory, minutes, gpus, account, comment, dependency
    case folder, script, output, error, throttle
    /// Which of `output` and `error` go to the task's log, since the job cannot reach their files.
    case logged

    var key: String { "slurm.\(rawValue)" }

    /// The label's value among a task's labels; a list calls this several times for each job.
    func value(in labels: [String]) -> String? {
        var start = "slurm." + rawValue + "="
        return start.withUTF8 { start in
            for var label in labels where label.utf8.count >= start.count {
                let value = label.withUTF8 { bytes in
                    bytes.starts(with: start)
                        ? String(decoding: bytes[start.count...], as: UTF8.self) : nil
                }
                if let value { return value }
            }
            return nil
        }
    }

    /// The label as `KEY=VALUE`, truncated to the size limit.
    func setting(_ value: String) -> String {
        "\(key)=\(TerminalText.escaped(value))".cut(toBytes: TaskFilter.labelSizeBytesMax)
    }
}

extension TaskView {
    subscript(label: JobLabel) -> String? { label.value(in: labels ?? []) }

    /// Whether this is an `sbatch` or `srun` job.
    var isSlurmJob: Bool { self[.cpus] != nil }
}

extension TaskBrief {
    subscript(label: JobLabel) -> String? { label.value(in: labels) }

    var jobFolder: String? { whole?.jobFolder ?? self[.folder] }

    /// Whether this is an `sbatch` or `srun` job.
    var isSlurmJob: Bool { self[.cpus] != nil }
}
