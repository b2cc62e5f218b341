package import Administration
import Gossip
import Lock
import Messaging
package import Scheduling

/// One node's view of the cluster's health: whether tasks can start, failure tolerance and
/// problems.
///
/// Nodes advertise their own problems, so all connected nodes give the same answer.
///
/// A finding is a *failure* if it needs an operator, and a *note* if it is planned, temporary, or
/// the operator's choice.
package struct ClusterHealth: Hashable, Sendable {
    /// One thing that is wrong, or worth knowing.
    package struct Finding: Hashable, Sendable {
        /// The machine-readable kind of a finding.
        package enum Code: String, Sendable, CaseIterable {
            case notMember = "not_member"
            case nodeTooOld = "node_too_old"
            case noQuorum = "no_quorum"
            case recovering
            case lockStalled = "lock_stalled"
            case noWorkers = "no_workers"
            case nodeDead = "node_dead"
            case tasksHeld = "tasks_held"
            case noLease = "no_lease"
            case diskFailing = "disk_failing"
            case runtimeFailing = "runtime_failing"
            case memoryLow = "memory_low"
            case blobStoreFull = "blob_store_full"
            case voteLost = "vote_lost"
            case clockSkew = "clock_skew"
            case draining
            case drained
            case maintenance
            case nodeSuspect = "node_suspect"
            case votersPending = "voters_pending"
            case fewNodes = "few_nodes"
            case mixedVersions = "mixed_versions"
            case stateUnknown = "state_unknown"
            case noTasks = "no_tasks"
            case runtimeUnproven = "runtime_unproven"
            case leaving
            case duplicateKey = "duplicate_key"
            case mixedHostNetwork = "mixed_host_network"
            case mixedOptions = "mixed_options"
            case resultsAtRisk = "results_at_risk"
            case resultsExpiring = "results_expiring"
            case resultsLost = "results_lost"
            case resultsOneCopy = "results_one_copy"
            case dataLost = "data_lost"
            case dataOneCopy = "data_one_copy"
            case addressLost = "address_lost"
            case portClosed = "port_closed"
            case rankPortsClosed = "rank_ports_closed"
            case linkClosed = "link_closed"
            case mountMissing = "mount_missing"
            case gpuLost = "gpu_lost"
            case gpuDriverFailing = "gpu_driver_failing"
            case gpuSpecOutdated = "gpu_spec_outdated"
            case userMismatch = "user_mismatch"
            case tasksFailing = "tasks_failing"
            case udpClosed = "udp_closed"
            case addressAway = "address_away"

            /// Whether the finding makes the cluster unhealthy; otherwise it is a note.
            var isFailure: Bool {
                switch self {
                case .notMember, .nodeTooOld, .noQuorum, .recovering, .lockStalled, .noWorkers,
                    .nodeDead,
                    .tasksHeld, .noLease, .diskFailing, .runtimeFailing, .memoryLow, .blobStoreFull,
                    .voteLost, .clockSkew, .addressLost, .portClosed, .rankPortsClosed, .linkClosed,
                    .mountMissing, .gpuLost, .gpuDriverFailing, .gpuSpecOutdated, .userMismatch,
                    .tasksFailing, .udpClosed:
                    true
                case .draining, .drained, .maintenance, .nodeSuspect, .votersPending, .fewNodes,
                    .mixedVersions, .stateUnknown, .noTasks, .runtimeUnproven, .leaving,
                    .duplicateKey, .mixedHostNetwork, .mixedOptions, .resultsAtRisk,
                    .resultsExpiring, .resultsLost, .resultsOneCopy, .dataLost, .dataOneCopy,
                    .addressAway:
                    false
                }
            }
        }

        /// The kind of finding.
        package let code: Code
        /// The description, as a clause without a full stop.
        package let message: String
        /// How an operator can fix the problem.
        package let remedy: String?
        /// The names of the affected nodes, sorted.
        package let nodes: [String]
        /// The daemon option that differs between nodes, without its leading dashes.
        package var option: String?
        /// Whether the affected nodes are all peers, not this node.
        package var isPeersOwn = false
        /// The IDs of the affected tasks.
        package var tasks: [String]?

        /// Whether the finding makes the cluster unhealthy; otherwise it is a note.
        package var isFailure: Bool { code.isFailure }
    }

    /// The name of the reporting node.
    package let nodeName: String
    /// How many members have not left and were not evicted.
    package let nodeCount: Int
    /// How many members are alive or suspect.
    package let aliveCount: Int
    /// How many nodes accept tasks.
    package let acceptingCount: Int
    /// How many nodes accept tasks but do not report disk or runtime faults.
    package let unconfirmedCount: Int
    /// How many nodes vote in the lock.
    package let voterCount: Int
    /// How many voters are alive or suspect, and can still vote and write.
    package let reachableVoterCount: Int
    /// Whether the lock can grant claims, and some node accepts tasks.
    package let canStartWork: Bool
    /// Whether this node has no lease or is no member, so it can't tell whether work can start.
    private let isOutOfTouch: Bool
    /// All findings: failures first, most severe first.
    package let findings: [Finding]

    /// Runs all checks.
    package init(_ checks: HealthChecks) {
        nodeName = checks.configuration.name
        nodeCount = checks.members.count
        aliveCount = checks.members.count { $0.state.isInReach }
        let workers = checks.workers
        acceptingCount = workers.count
        unconfirmedCount = workers.count { checks.troubles(of: $0) == nil }
        voterCount = checks.lock.voters.count
        reachableVoterCount = checks.members.count {
            $0.state.isInReach && checks.lock.voters.contains($0.id)
                && checks.troubles(of: $0)?.contains(where: \.voidsVote) != true
        }
        let all = checks.findings
        findings = all.filter(\.isFailure) + all.filter { !$0.isFailure }
        let own = all.filter { !$0.isPeersOwn }.map(\.code)
        isOutOfTouch = own.contains(.noLease) || own.contains(.notMember)
        let stops: [Finding.Code] = [.noQuorum, .recovering, .lockStalled, .noWorkers]
        canStartWork = !isOutOfTouch && !own.contains(where: stops.contains)
    }

    /// Whether no finding is a failure.
    package var isHealthy: Bool { !findings.contains(where: \.isFailure) }

    /// How many more voters may fail at once; negative when the lock has no quorum.
    package var quorumMargin: Int { reachableVoterCount - (voterCount / 2 + 1) }

    /// Whether work can start, as a sentence.
    package var summary: String {
        if canStartWork {
            let doubt = unconfirmedCount > 0 ? " (\(unconfirmedCount) of them unconfirmed)" : ""
            return "Work can start on \(acceptingCount) of \(counted(nodeCount, "node"))\(doubt)."
        }
        return isOutOfTouch
            ? "Node \(nodeName) can't confirm that work can start." : "No work can start."
    }

    /// How many more nodes may fail, as a sentence.
    package var tolerance: String {
        guard voterCount > 0 else { return "The lock's voters are not known yet." }
        let voters = "(\(reachableVoterCount) of \(counted(voterCount, "voter")) reachable)."
        if quorumMargin > 0 { return "\(counted(quorumMargin, "more node")) may fail \(voters)" }
        guard quorumMargin < 0 else { return "No voter may fail \(voters)" }
        return "\(counted(-quorumMargin, "voter")) must return \(voters)"
    }
}

extension NodeTrouble {
    var code: ClusterHealth.Finding.Code {
        switch self {
        case .noLease: .noLease
        case .lockStalled: .lockStalled
        case .diskFailing, .diskHanging: .diskFailing
        case .runtimeFailing, .containersStuck: .runtimeFailing
        case .runtimeUnproven: .runtimeUnproven
        case .memoryLow: .memoryLow
        case .blobStoreFull: .blobStoreFull
        case .voteLost: .voteLost
        case .leaving: .leaving
        case .duplicateKey: .duplicateKey
        case .resultsAtRisk: .resultsAtRisk
        }
    }
}

/// The part of `NodeConfiguration` that reports read.
package protocol ReportSettings: SchedulingSettings, AdminSettings {
    var version: String { get }
    var admittedWarned: Int { get }
}
