import Model

/// Credentials that a peer has sent: who admitted it, why it has a new key, or why the receiver is rejected.
///
/// Each credential carries its own signature. So it is valid when replayed, and before either node has
/// answered the other's challenge.
struct Introduction {
    let envelope: Envelope
    /// The key that has signed the packet.
    let key: PublicKey
    let credentials: [Rumour]

    /// Whether it has only admissions (bounded), ring changes and the sender's alive message.
    var isWellFormed: Bool {
        let areCredentials = credentials.allSatisfy { rumour in
            switch rumour {
            case .admission, .ringChange: true
            case .alive(let alive): alive.subject == envelope.sender
            case .leave, .suspect: false
            }
        }
        return areCredentials
            && credentials.count { $0.admission != nil } <= GossipMessage.admissionsShownMax
    }

    /// The sponsors and token issuers in the sender's chain that were evicted or have rotated their
    /// key.
    ///
    /// Such a change voids the admissions that it does not list, which may be why the sender is not
    /// a member.
    func changedSponsors(in ring: KeyRing) -> [NodeID] {
        let sponsors = credentials.compactMap(\.admission).flatMap {
            [$0.admitter, $0.invitation.inviter]
        }
        return Set(sponsors).sorted().filter { ring.isEvicted($0) || ring.serial(of: $0) > 0 }
    }
}
