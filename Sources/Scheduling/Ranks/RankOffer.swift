import Gossip
import Model
import Table

/// The one rank that this node may claim next, when, and whether it keeps room for it.
///
/// Every node sorts the same candidates by when they will have room, and deals the missing ranks out
/// among them. So the best nodes ask at once, each for another rank, and the others a little later.
struct RankOffer: Sendable {
    /// Rank 0's claim.
    let attempt: ContainerID
    /// When this node first saw that attempt gather.
    let since: Instant
    let rank: TaskID
    /// When this node may ask for it.
    let due: Instant
    let keepsRoom: Bool

    /// How long a node leaves its rank to each node that was dealt the same one before it.
    static let turnDelay: Duration = .milliseconds(100)
    /// The longest such wait, which is also that of a node on which a rank could not start.
    static let delayMax: Duration = .seconds(1)

    private struct Candidate {
        let node: NodeID
        /// When it will have room; `nil` for never.
        let wait: Duration?
        /// Whether a rank of the task could not start on it.
        let hasFailed: Bool
        let load: Double
        let place: Int

        var order: (Int, Duration, Double, Int) {
            (hasFailed ? 1 : 0, wait ?? .seconds(Int64.max), load, place)
        }
    }

    /// `nil` if this node is no candidate.
    init?(
        for gathering: Gatherings.Gathering, after former: RankOffer?, _ gatherings: Gatherings,
        _ keepers: RoomKeepers, at now: Instant
    ) {
        let candidates = RankOffer.candidates(for: gathering, gatherings, keepers)
        guard let index = candidates.firstIndex(where: { $0.node == keepers.membership.id })
        else { return nil }
        let attempt = ContainerID(task: gathering.task.id, token: gathering.roster.token)
        let former = former?.attempt == attempt ? former : nil
        let (count, own) = (gathering.missing.count, candidates[index])
        self.attempt = attempt
        since = former?.since ?? now
        rank = RankNames(task: attempt.task).id(of: gathering.missing[index % count])
        invariant(rank != attempt.task, "rank 0 is offered like another rank")
        let delay = min(Self.turnDelay * (index / count), Self.delayMax)
        due = since + (own.hasFailed ? Self.delayMax : delay)
        let wanted = PassedTask(task: rank, resources: .zero, waited: now - since, count: count)
        // Forecasts are guesses, and room that changes hands with them would never grow.
        keepsRoom =
            own.wait != nil && index < wanted.keeperCount * (former?.keepsRoom == true ? 2 : 1)
    }

    /// The members that could take a rank, best first.
    private static func candidates(
        for gathering: Gatherings.Gathering, _ gatherings: Gatherings, _ keepers: RoomKeepers
    ) -> [Candidate] {
        let (task, members) = (gathering.task, keepers.membership.members)
        let rows = keepers.table.ranks(of: task).flatMap(\.attempts)
        let failed = Set(rows.filter { $0.phase == .lost && $0.started == nil }.map(\.node))
        let turn = CandidateRing.turn(for: task.id, members.count)
        return members.enumerated().compactMap { index, member -> Candidate? in
            guard !gathering.nodes.contains(member.id), gatherings.isOpen(member, to: task)
            else { return nil }
            let taken = keepers.holders[member.id].resources + task.spec.resources
            let wait =
                taken.fits(within: member.metadata.capacity)
                ? .zero : keepers.forecast(for: task, on: member)?.estimate
            return Candidate(
                node: member.id, wait: wait, hasFailed: failed.contains(member.id),
                load: taken.dominantShare(of: member.metadata.capacity),
                place: (index + turn) % members.count)
        }
        .sorted { $0.order < $1.order }
    }
}
