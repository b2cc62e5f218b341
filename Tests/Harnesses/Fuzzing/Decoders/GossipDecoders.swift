import Model

@testable import Gossip

/// Everything in `Gossip` that is made from bytes or text.
enum GossipDecoders {
    /// One line for each; new ones go here.
    static let all: [ByteDecoder] = [
        ByteDecoder(Admission.self),
        ByteDecoder(AliveStatement.self),
        ByteDecoder(KeyRingChangeCertificate.self),
        ByteDecoder(Genesis.self),
        ByteDecoder(GossipMessage.self),
        ByteDecoder(GossipMessage.JoinRequest.self),
        ByteDecoder(JoinToken.self),
        ByteDecoder(JoinToken.Invitation.self),
        ByteDecoder(LeaveStatement.self),
        // What newer versions tell of themselves is not kept.
        ByteDecoder(NodeMetadata.self, .settled),
        ByteDecoder(NodeOptions.self, .settled),
        ByteDecoder(PublicKey.self),
        ByteDecoder(Rumour.self),
        ByteDecoder(SuspectStatement.self),
        ByteDecoder(TokenRecord.self),
        ByteDecoder(text: "Gossip.JoinToken, text") { JoinToken($0)?.text },
        ByteDecoder("Gossip.Envelope", .unwritten) { bytes in
            _ = Envelope.sender(of: bytes)
            let cluster = ClusterID(Wide128(high: 0x6D61_6770_6965_2121, low: 0))
            guard let envelope = Envelope.open(bytes, cluster: cluster) else {
                throw CodecError.malformed
            }
            _ = GossipMessage.claimedKey(in: envelope.payload)
            return []
        },
    ]
}
