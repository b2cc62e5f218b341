package import Content
package import Gossip
package import Messaging
package import Model
package import Table

/// The part of `NodeConfiguration` that the `Execution` module reads.
package protocol ExecutionSettings: Sendable {
    var name: String { get }
    var labels: [String] { get }
    var capacity: Resources { get }
    var devices: [Device] { get }
    var gpuSizes: [UInt32] { get }
    var faults: [MachineFault] { get }
    var architecture: String? { get }
    var profile: TimingProfile { get }
    var mutation: NodeMutation? { get }
    var logCopies: Int { get }
    var volumesAllowed: [String] { get }
    var capabilitiesAllowed: [String] { get }
    var takesTasks: Bool { get }
    var limitsResources: Bool { get }
    var limitsDisk: Bool { get }
    var canPause: Bool { get }
    var allowsHostNetwork: Bool { get }
    var allowsOutboundNetwork: Bool { get }
    var hasOtherUsers: Bool { get }
    var hasUsersToGive: Bool { get }
}

/// Runs this node's claims, and routes events between its container, checkpoint, log and query
/// components.
package struct Executor: Sendable {
    /// Runs a container for each claim.
    package var supervisor: ContainerSupervisor
    /// The lock session under which the containers run.
    package var lease: LeaseKeeper
    /// The containers' logs, here and on other nodes.
    package var logs: LogService
    /// Stats, signals and exec sessions.
    package var queries: TaskQueries
    /// What the Slurm jobs here do at a requeue.
    package var requeues: RequeueRules
    private var checkpoints: CheckpointService

    /// Takes over the containers of an earlier daemon.
    package init(
        inheriting containers: [AdoptedContainer], mayRunElsewhere: Bool,
        _ configuration: some ExecutionSettings, _ table: TaskTable, counter: QueryCounter,
        at now: Instant
    ) {
        supervisor = ContainerSupervisor(inheriting: containers, configuration)
        lease = LeaseKeeper(node: table.node, mayRunElsewhere: mayRunElsewhere)
        logs = LogService(node: table.node, copyCount: configuration.logCopies, table, at: now)
        queries = TaskQueries(node: table.node)
        requeues = RequeueRules(mutation: configuration.mutation)
        checkpoints = CheckpointService(node: table.node, configuration, counter: counter)
    }

    /// Routes an event to the components that handle it.
    package mutating func handle(
        _ event: Event, _ context: ExecutionContext, _ table: TaskTable, _ membership: Membership,
        _ content: ContentService, _ voids: VoidClaims, _ counter: inout QueryCounter
    ) -> [Action] {
        let now = context.now
        var view: CheckpointService.Context {
            let ranks = RankContext(table: table, membership: membership, voids: voids)
            return .init(ranks: ranks, supervisor: supervisor, content: content, execution: context)
        }
        switch event {
        case .supervisor(let command): return supervisor.handle(command, context, table)
        case .container(let id, let event):
            return supervisor.handle(event, of: id, context, table, membership)
        case .checkpoints(let command): return checkpoints.handle(command, view, &counter)
        case .expired(.supervisor(let timer)):
            return supervisor.expired(timer, context, table, membership)
        case .expired(.checkpoints(let timer)): return checkpoints.expired(timer, view)
        case .expired(.queries(let timer)): return queries.expired(timer, membership)
        case .expired(.logs(let timer)):
            return logs.expired(timer, table, membership, &counter, at: now)
        case .arrived(let root):
            let actions = supervisor.arrived(root, content.trees.stored, at: now)
            guard case .tree(let tree) = root else { return actions }
            return actions + logs.treeArrived(tree) + checkpoints.rounds.arrived(tree)
        case .unavailable(.tree(let tree), let cause):
            return supervisor.inputsFailed(tree, cause: cause, context, table, membership)
                + logs.treeUnavailable(tree, table, membership, &counter, at: now)
                + checkpoints.rounds.unavailable(tree, cause: cause)
        case .unavailable(.image(let image), let detail):
            // Not a task failure: another node may have the image, or it may arrive later.
            let cause = OutcomeReason.Cause.imageMissing(digest: image.short, detail)
            return supervisor.imageFailed(image).map { .containerEnded($0, .vanished(cause.text)) }
        }
    }

    /// Releases the checkpoint parts of ended claims; call it every few seconds.
    package mutating func keepHouse() -> [Action] {
        checkpoints.keepHouse(isHeld: supervisor.holds)
    }
}
