import Model

/// Routes the daily totals of what this node has run.
extension Node {
    /// Brings the ledger in line with the node's claims, and stores its changes.
    mutating func keepUsage() {
        let supervisor = executor.supervisor
        // An earlier release has started containers without opening them in the ledger.
        for id in supervisor.claims(where: { $0.phase == .running }) {
            guard let allocation = supervisor.live(id) else { continue }
            usage.begin(id, allocation.spec, allocation.gpuUsage, at: allocation.started)
        }
        usage.keepHouse(isHeld: supervisor.answersFor, wall: wallTime, at: now)
        if usage.hasWrites { persist([], for: nil) }
    }

    /// Writes rows to the disk, together with the ledger's changes.
    mutating func persist(_ rows: [DurableWrite], for owner: DiskTickets.Owner?) {
        let ticket = tickets.issue(for: owner)
        emit(.persist(rows + usage.takeWrites(for: ticket), ticket))
    }

    mutating func surveyUsage(in period: UsagePeriod, for request: RequestID) throws(Refusal) {
        let actions = try usageSurvey.ask(
            content.peers, about: period, own: [id: usage.usage(in: period)],
            for: request, number: queryCounter.next(), at: now)
        perform(actions)
    }
}
