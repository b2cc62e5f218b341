package import Model

@testable package import Gossip

/// Fakes the stored rows of a node that has joined and left, without running it.
package enum PastVisitor {
    /// The database rows that every node stores about a fake node that joined through `sponsor` and
    /// left; `number` determines its key.
    package static func rows(
        _ number: Int, by token: JoinToken, sponsor: NodeKey, scheme: any SignatureScheme
    ) -> [DurableWrite] {
        let half = Wide128(high: 1, low: UInt64(number)).bytes
        let key = NodeKey(seed: half + half, scheme: scheme)
        var entry = Admission(
            nodeKey: key.publicKey, invitation: token.invitation,
            tokenSignature: scheme.sign(
                Admission.tokenStatement(nodeKey: key.publicKey, cluster: token.cluster),
                secret: scheme.keyPair(seed: token.seed).secret), admitter: sponsor.id)
        entry.signature = sponsor.sign(entry.statement)
        var alive = AliveStatement(
            subject: key.id, incarnation: 1, boot: BootID(1),
            address: PeerAddress(ip: [127, 0, 0, 1], port: 9),
            metadata: NodeMetadata(
                name: "visitor\(number)", version: "1", capacity: .zero, labels: [],
                isEligible: true
            ).encoded)
        alive.signature = key.sign(alive.statement(in: token.cluster))
        var leaveMessage = LeaveStatement(subject: key.id, incarnation: 1)
        leaveMessage.signature = key.sign(leaveMessage.statement(in: token.cluster))
        return [
            MembershipRows.admission(entry), MembershipRows.member(alive),
            MembershipRows.leave(leaveMessage),
        ]
    }
}
