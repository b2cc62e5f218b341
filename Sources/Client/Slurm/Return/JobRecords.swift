import Console
import ControlAPI
import Foundation
import Glibc
import Model
import OperatingSystem
import Workspace

/// A job whose files have not all come back to this machine.
struct JobRecord: Codable {
    /// The top of the project; `nil` if only `logs` come back.
    let folder: String?
    /// The node that the job was submitted to.
    let node: String
    /// The output files that the job cannot reach.
    var logs: LocalLogs?
    /// The members whose files have come; a single job is member 0.
    var fetched: Set<UInt32> = []
    /// The members whose files cannot come.
    var lost: Set<UInt32> = []
    /// Since when fetching fails, in Unix milliseconds.
    var failingSince: Int64?

    /// Whether the job, or a member of it, has ended and is neither fetched nor lost.
    func isDue(_ task: TaskBrief) -> Bool {
        let endedCount =
            task.isTerminal
            ? task.array?.members ?? 1
            : RunState.finished.reduce(0) { $0 + (task.array?.counts[$1] ?? 0) }
        return endedCount > fetched.count + lost.count
    }

    /// The state to show: a job runs until its files are here, and has failed if they cannot come.
    func shown(_ state: RunState, ofMember index: UInt32) -> RunState {
        guard RunState.finished.contains(state), !fetched.contains(index) else { return state }
        return !lost.contains(index) ? .running : state == .complete ? .failed : state
    }
}

/// The folder with a `JobRecord` for each task ID.
///
/// `sbatch` creates a record; only the holder of the lock changes one. Source: decision 137.
struct JobRecords {
    private let folder: String

    /// How many jobs may wait to be fetched.
    private static let countMax = 200_000
    /// How long a job that the cluster does not know is remembered, since it may be another cluster's.
    private static let ageMax: Duration = .seconds(90 * 86_400)
    /// How long a submission may take to show in the list of the node that it went to.
    private static let submissionTimeMax: Duration = .seconds(600)
    /// How far this machine's clock may be ahead of the nodes'.
    private static let clockLeadMax: Duration = .seconds(86_400)
    /// Up to this many jobs, each `sbatch` looks for ended ones.
    private static let shallowCountMax = 100
    private static let restMillisecondsMax: Int64 = 60_000

    init?() {
        guard let state = LocalUser.current.statePath else { return nil }
        folder = "\(state)/jobs"
    }

    var ids: [String] { Files.names(in: folder).filter { TaskID($0) != nil } }

    /// The file in which a fetch leaves its lines for the next command.
    var messagesPath: String { "\(folder)/messages" }

    /// Whether `sbatch` has just looked at a deep queue, and so does not look again.
    var isResting: Bool {
        Files.text(restPath).flatMap { Int64($0) }.map {
            (0...Self.restMillisecondsMax).contains($0 - WallTime.now.milliseconds)
        } == true
    }

    private var restPath: String { "\(folder)/rest" }

    /// Keeps a loop of submissions from spending more than a tenth of its time on a deep queue.
    func rest(after look: Duration) {
        guard ids.count > Self.shallowCountMax else { return }
        try? Files.replace(restPath, with: Data("\((WallTime.now + look * 20).milliseconds)".utf8))
    }

    /// Records a job that is about to be submitted.
    static func add(_ id: String, _ record: JobRecord) throws {
        guard let records = JobRecords() else {
            throw ClientFailure("cannot remember the job, since HOME is not set")
        }
        guard Files.names(in: records.folder).count < countMax else {
            throw ClientFailure(
                "\(countMax) jobs have not brought their files back; run squeue, which fetches them"
            )
        }
        try records.save(record, for: id)
    }

    /// A time before which none of these jobs has ended.
    static func start(of ids: [String]) -> WallTime? {
        ids.min().flatMap(TaskID.init).map {
            WallTime(milliseconds: Int64($0.value.high >> 16)) + (.zero - clockLeadMax)
        }
    }

    func record(of id: String) -> JobRecord? {
        Files.read("\(folder)/\(id)").flatMap {
            try? JSONDecoder().decode(JobRecord.self, from: Data($0))
        }
    }

    func save(_ record: JobRecord, for id: String) throws {
        do {
            try Files.makeDirectory(folder)
            try Files.replace("\(folder)/\(id)", with: JSONEncoder().encode(record))
        } catch {
            throw ClientFailure(
                "cannot remember the job, whose files would not come back: \(error)")
        }
    }

    func remove(_ id: String) { unlink("\(folder)/\(id)") }

    /// Notes that a job's files are back, so that it is listed as if it had ended now.
    func finish(_ id: String) {
        try? Files.makeDirectory(returnedPath)
        utimes("\(folder)/\(id)", nil)
        if rename("\(folder)/\(id)", "\(returnedPath)/\(id)") != 0 { remove(id) }
    }

    /// Forgets the finished jobs that `squeue` no longer lists; returns when the others came back.
    @discardableResult
    func pruneReturned() -> [String: WallTime] {
        let start = WallTime.now + .seconds(-Squeue.endedSeconds)
        var times: [String: WallTime] = [:]
        for id in Files.names(in: returnedPath) {
            if let time = Files.written("\(returnedPath)/\(id)"), time >= start {
                times[id] = time
            } else {
                unlink("\(returnedPath)/\(id)")
            }
        }
        return times
    }

    private var returnedPath: String { "\(folder)/returned" }

    /// Forgets an old job that `node` does not list; returns whether its files have never come.
    func expire(_ id: String, unknownTo node: String) -> Bool {
        guard let saved = Files.target("\(folder)/\(id)")?.st_mtim.tv_sec,
            case let age = Duration.seconds(time(nil) - saved), age > Self.submissionTimeMax,
            case let record = record(of: id), record?.node == node || age > Self.ageMax
        else { return false }
        remove(id)
        return record?.lost.isEmpty == true
    }

    /// Takes the lock, which lasts as long as the descriptor; `nil` if a fetch still has it at the deadline.
    func lock(until deadline: ContinuousClock.Instant) async -> Descriptor? {
        guard let file = Descriptor(path: "\(folder)/lock", O_RDWR | O_CREAT) else { return nil }
        while flock(file.number, LOCK_EX | LOCK_NB) != 0, errno == EWOULDBLOCK {
            guard .now < deadline, (try? await Task.sleep(for: .milliseconds(20))) != nil else {
                return nil
            }
        }
        return file
    }
}
