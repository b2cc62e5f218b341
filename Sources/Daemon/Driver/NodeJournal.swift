import Cluster
import ControlAPI
import Logging
import Model
import NodeIO

/// Turns what the core observes into log lines and counters.
struct NodeJournal {
    private(set) var counters: [Counter: UInt64] = [:]
    private(set) var stageTimes: [AttemptStage: DurationHistogram] = [:]

    private let logger: Logger
    /// The lock leader that was last logged.
    private var lastLeader: NodeID?

    init(logger: Logger) {
        self.logger = logger
    }

    mutating func count(_ name: Counter, by number: UInt64 = 1) {
        counters[name, default: 0] += number
    }

    /// Logs or counts an observation; `names` is called only for those that mention members.
    mutating func record(_ observation: Observation, names: () -> MemberNames) {
        switch observation {
        case .taskChanged: break
        case .memberChanged(let id, let state):
            logger.info(
                "member changed",
                metadata: [
                    "name": "\(names()[id])", "node": "\(id)", "state": "\(state.rawValue)",
                ])
        case .dropped(let reason): count(.packetsDropped(reason: reason))
        case .claimsRequested(let number): count(.claimsRequested, by: UInt64(number))
        case .claimGranted(let task, let token):
            count(.claimsGranted)
            logger.debug("claimed", metadata: ["task": "\(task)", "token": "\(token)"])
        case .stageEnded(let stage, let id, let time):
            stageTimes[stage, default: stage.emptyHistogram].add(time)
            logger.debug(
                "stage ended",
                metadata: [
                    "task": "\(id.task)", "stage": "\(stage.rawValue)",
                    "seconds": "\(time.seconds)",
                ])
        case .claimDenied: count(.claimsDenied)
        case .claimDropped(let id):
            logger.warning(
                "gave up a paused attempt, whose node is away",
                metadata: ["task": "\(id.task)", "token": "\(id.token)"])
        case .preempted(let preemption):
            count(.preemptions(preemption.ground))
            // Name the chunk by its first array member, as users do.
            let member = preemption.chunk.flatMap { chunk in
                chunk.indices.first.map { MemberID(array: "\(chunk.array)", index: $0) }
            }
            AuditLog(logger).write([
                ("action", "tasks.preempt"), ("result", "ok"),
                ("task", member?.description ?? "\(preemption.victim.task)"),
                ("for", "\(preemption.task)"), ("reason", preemption.ground.rawValue),
            ])
        case .leaseLapsed(let session):
            count(.leasesLapsed)
            logger.warning("lease lapsed", metadata: ["session": "\(session)"])
        case .leaseExtended: count(.leasesExtended)
        case .lockLeader(let leader):
            logLeader(leader, names())
        case .votersChanged(let voters):
            let list = voters.map { names()[$0] }.joined(separator: ", ")
            logger.info("voters changed", metadata: ["voters": "\(list)"])
        case .notice(let severity, let text, let task):
            let fields = task.map(JSONLogHandler.fields)
            switch severity {
            case .info: logger.info("\(text)", metadata: fields)
            case .warning: logger.warning("\(text)", metadata: fields)
            case .error: logger.error("\(text)", metadata: fields)
            }
        }
    }

    private mutating func logLeader(_ leader: NodeID?, _ names: MemberNames) {
        let name = (leader ?? lastLeader).map { names[$0] } ?? "unknown"
        let news: Logger.Message =
            if leader == nil {
                "lock leader lost"
            } else if leader == lastLeader {
                "lock leader is back"
            } else {
                "lock leader changed"
            }
        logger.info(news, metadata: ["leader": "\(name)"])
        lastLeader = leader ?? lastLeader
    }
}
