package import Model

/// Finds members whose stored addresses are all out of date (`Docs/Internals/Decisions/0041`).
extension Membership {
    /// Sets the addresses to contact while members are missing; they are not stored.
    package mutating func useSeeds(_ addresses: [PeerAddress]) {
        seeds = SeedContacts(addresses)
    }

    /// Sends this node's signed address to each due seed at which no live member is known.
    ///
    /// The seed's identity is unknown, so the frame names no receiver. A member that gets it probes
    /// this node, and so reveals its own address.
    mutating func contactSeeds(emit: (GossipEffect) -> Void) {
        let isAnyMemberMissing = !table.dead.isEmpty || !suspects.isEmpty || aliveCount == 1
        var due = seeds.nextRound(isAnyMemberMissing: isAnyMemberMissing)
        guard !due.isEmpty, leaving == nil else { return }
        table.forEach { member in
            guard member.state == .alive else { return }
            let address = member.alive.address
            due.removeAll { $0 == address }
        }
        guard !due.isEmpty, let cluster = ring?.cluster,
            let payload = introduction(about: id, withAdmissions: true)?.encoded
        else { return }
        for seed in due {
            let frame = seal(payload, to: .none, cluster: cluster)
            emit(.send(frame, to: seed, of: .none, via: .stream))
        }
    }
}
