package import Model
package import Table

/// Tracks preemptible containers, and the claims that wait for their victims to end.
struct RoomWaits: Sendable {
    /// How long a preemptor waits for its victims to exit, in addition to their grace periods.
    static let margin: Duration = .seconds(60)

    /// The live containers of preemptible tasks.
    private(set) var stoppable: Set<ContainerID> = []
    private var waits: [ContainerID: [ContainerID]] = [:]

    /// Registers a preemptible container.
    mutating func admit(_ id: ContainerID) { stoppable.insert(id) }

    /// Stops a claim's victims that are still alive, and makes the claim wait until they exit.
    mutating func begin(_ claim: Claim, grace: Duration, at now: Instant) -> [Action] {
        waits[claim.id] = claim.preemptions.map(\.victim)
        return claim.preemptions.map { .supervisor(.preempt($0)) } + [
            .timer(.supervisor(.roomOverdue(claim.id)), due: now + grace + RoomWaits.margin),
            .supervisor(.createIfRoom(claim.id)),
        ]
    }

    /// A container's victims have ended.
    mutating func endWait(of id: ContainerID) { waits[id] = nil }

    /// Forgets a container, both as a waiting preemptor and as a possible victim.
    mutating func forget(_ id: ContainerID) {
        stoppable.remove(id)
        waits[id] = nil
    }

    /// The containers that wait for their victims to exit, sorted by ID.
    var waiting: [ContainerID] { waits.keys.sorted() }

    /// The victims that a container waits for; `nil` if it does not wait.
    func victims(of id: ContainerID) -> [ContainerID]? { waits[id] }
}

extension TaskRecord {
    /// How often the task was preempted before the attempt with this token.
    package func preemptionCount(before token: FencingToken) -> UInt32 {
        guard spec.isPreemptible else { return 0 }
        let known = attempts.compactMap { row in row.reason.preempted.map { (row.token, $0.count) }
        }
        // Old attempt rows are dropped, so fall back on the oldest remaining row's count.
        return known.last { $0.0 < token }?.1 ?? known.first.map { max($0.1, 1) - 1 } ?? 0
    }

    /// An attempt's number as shown to users, which also counts preempted attempts.
    package func number(of row: AttemptRow) -> Int {
        Int(row.count.used) + Int(row.reason.preempted?.count ?? preemptionCount(before: row.token))
    }
}
