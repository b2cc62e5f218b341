import Model

/// A peer's credentials: its admissions and key rotations, or the key-ring changes that explain why
/// it rejects the receiver.
///
/// Each credential has its own signature, so it is safe to accept even from a replayed packet, or
/// from a process that has not answered a challenge.
struct Introduction {
    let envelope: Envelope
    /// The key that has signed the packet.
    let key: PublicKey
    let credentials: [Rumour]

    /// Whether the credentials are only key-ring changes, the sender's alive message, and at most
    /// `admissionsShownMax` admissions.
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

    /// The nodes that were evicted or have rotated their key, among the sponsors and token issuers
    /// in the sender's chain of admissions.
    ///
    /// An eviction or rotation can void the admissions that a node signed, which may be why the
    /// sender is not a member.
    func changedSponsors(in ring: KeyRing) -> [NodeID] {
        let sponsors = credentials.compactMap(\.admission).flatMap {
            [$0.admitter, $0.invitation.inviter]
        }
        return Set(sponsors).sorted().filter { ring.isEvicted($0) || ring.serial(of: $0) > 0 }
    }
}
