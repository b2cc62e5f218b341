import ControlAPI
import Model
import NIOHTTP1

/// A job as Slurm's commands name it: `81234`, or `81234_7` and `81234_[1-3]` for members of an array.
///
/// The number is the last seven hexadecimal digits of the task's ID, so there is no counter, and every
/// task has one.
struct JobID: Hashable, Sendable {
    let number: Int
    /// The members that are meant; `nil` for all.
    private(set) var members: MemberIndices?

    private static let digitCount = 7
    /// The numbers of new jobs: short, and unlike the beginning of any task's ID until the year 2109.
    private static let drawn = 0x040_0000...9_999_999
    /// How often a number is drawn before the node is taken to be at fault.
    private static let drawsMax = 32

    init(number: Int) { self.number = number }

    /// Reads what a user wrote; a step, as in `81234.batch`, stands for its job.
    init(_ text: String) throws {
        // Only the member itself knows whose its own `SLURM_JOB_ID` is.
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

    static func number(of task: String) -> Int { Int(task.suffix(digitCount), radix: 16) ?? 0 }

    /// A member's own `SLURM_JOB_ID`, which is below 2³¹ and no task's number.
    ///
    /// As in Slurm, the last member has the array's.
    static func number(ofMember index: UInt32, in array: Int, last: UInt32?) -> Int {
        index == last ? array : (array * 100_003 + Int(index)) % 1_000_000_000 + 1_000_000_000
    }

    /// The ID for a new task, with a number that the node does not know.
    static func newTask(_ connection: Connection) async throws -> String {
        for _ in 0..<drawsMax {
            let job = JobID(number: .random(in: drawn))
            guard try await job.task(connection) == nil else { continue }
            return String(RunCommand.newID().dropLast(digitCount)) + job.suffix
        }
        throw ClientFailure("found no unused job ID; shorten the nodes' --retain")
    }

    /// The task with this number, if there is one.
    ///
    /// - Throws: `ServerError` that names the tasks, if there are several.
    func task(_ connection: Connection) async throws -> TaskView? {
        guard suffix.count == Self.digitCount else { return nil }
        do {
            let task = try await connection.ask(.GET, APIPaths.task(suffix), as: TaskView.self)
            // The node also takes the digits for the beginning of an ID.
            return Self.number(of: task.id) == number ? task : nil
        } catch let error as ServerError where error.code == "not_found" {
            return nil
        }
    }

    private var suffix: String { SlurmText.padded(String(number, radix: 16), Self.digitCount, "0") }
}

/// Signals for the processes of a job.
///
/// The API reaches only its `Supervisor`. Jobs of release 0.3.0 have the same numbers.
enum JobSignal {
    enum Audience: Int32 {
        /// What `srun` has started.
        case steps
        /// The batch script's shell alone.
        case script
        case all
    }

    /// Ends the job as a cancel does.
    static let cancel: Int32 = 64

    private static let names = "HUP INT QUIT USR1 USR2 ALRM TERM CONT STOP URG"
    private static let firstRealTime: Int32 = 34
    private static let numbers = names.split(separator: " ").compactMap { SignalName.number($0) }

    /// All real-time signals that a job understands.
    static var requests: [Int32] { Array(firstRealTime...cancel) }

    /// What a real-time signal asks a job to pass on.
    static func meaning(of request: Int32) -> (signal: Int32, audience: Audience)? {
        let (row, position) = (request - firstRealTime).quotientAndRemainder(
            dividingBy: Int32(numbers.count))
        guard request >= firstRealTime, let audience = Audience(rawValue: row) else { return nil }
        return (numbers[Int(position)], audience)
    }

    /// The real-time signal that asks a job to pass a signal on.
    static func request(_ signal: Int32, for audience: Audience) throws -> Int32 {
        guard let position = numbers.firstIndex(of: signal) else {
            throw ClientFailure("--signal: \(signal) is not supported; use one of \(names)")
        }
        return firstRealTime + audience.rawValue * Int32(numbers.count) + Int32(position)
    }
}

/// The labels in which a task keeps what Slurm's commands show of it; a list has no specs.
enum JobLabel: String {
    case name, partition, cpus, tasks, memory, minutes, gpus, account, comment, dependency
    case folder, script, output, error, throttle

    var key: String { "slurm.\(rawValue)" }

    /// The label with a value; one that no label can hold is shown shortened.
    func setting(_ value: String) -> String {
        "\(key)=\(TerminalText.escaped(value))".cut(toBytes: TaskFilter.labelSizeBytesMax)
    }
}

extension TaskView {
    subscript(label: JobLabel) -> String? {
        labels?.lazy.compactMap(\.keyAndValue).first { $0.key == label.key }?.value
    }

    /// Whether `sbatch` or `srun` has submitted it.
    var isSlurmJob: Bool { self[.cpus] != nil }
}
