package import Model

@testable import Gossip

/// Decodes gossip packets for debugging, without verifying them.
package enum GossipInspection {
    /// Describes a gossip packet, or returns its payload if it carries a message for another
    /// component.
    ///
    /// Only simulated nodes' datagrams can be read, since they are not really encrypted.
    package static func describe(
        _ bytes: [UInt8], via channel: Channel
    ) -> (text: String, payload: [UInt8]?) {
        guard var content = Envelope.payload(of: bytes) else { return ("no packet", nil) }
        if channel == .datagram { content = content.dropLast(DatagramCipher.overheadSizeBytes) }
        guard let message = try? GossipMessage(decoding: content) else {
            return ("unreadable", nil)
        }
        if case .application(let payload) = message { return ("", Array(payload)) }
        return (text(of: message), nil)
    }

    /// A packet's message kind: the first byte of its payload.
    ///
    /// Only for simulated nodes; real datagrams are encrypted.
    package static func kind(of bytes: [UInt8]) -> UInt8? { Envelope.payload(of: bytes)?.first }

    /// The number in a simulated node's ping datagram; `nil` for any other packet.
    package static func probeNumber(of bytes: [UInt8]) -> UInt64? {
        guard let payload = Envelope.payload(of: bytes), payload.first == pingKind,
            case .ping(let number, _, _, _)? = try? GossipMessage(
                decoding: payload.dropLast(DatagramCipher.overheadSizeBytes))
        else { return nil }
        return number
    }

    /// The bytes that identify a gossip message as a ping or as a challenge.
    ///
    /// A challenge is a node's reply to a joining node's first packets.
    package static let (pingKind, challengeKind) = (
        GossipMessage.Kind.ping.rawValue, GossipMessage.Kind.challenge.rawValue
    )

    private static func text(of message: GossipMessage) -> String {
        switch message {
        case .ping(let number, _, let rumours, _): "ping \(short(number)) \(list(rumours))"
        case .ack(let number, _, let rumours, _): "ack \(short(number)) \(list(rumours))"
        case .pingRequest(let number, let target): "ping-req \(short(number)) of \(short(target))"
        case .indirectPing(let number, let origin, let rumours):
            "indirect-ping \(short(number)) for \(short(origin)) \(list(rumours))"
        case .indirectAck(let number, let origin, _):
            "indirect-ack \(short(number)) for \(short(origin))"
        case .nack(let number): "nack \(short(number))"
        case .rumours(let rumours): "rumours \(list(rumours))"
        case .exchange(let rumours, let wantsReply):
            "exchange\(wantsReply ? "?" : "") \(list(rumours))"
        case .challenge(let number, _): "challenge \(short(number))"
        case .challengeAnswer(let number, _): "challenge-answer \(short(number))"
        case .instanceQuestion(let number, let age):
            "life-question \(short(number)) of age \(age) ms"
        case .instanceAnswer(let number, let age): "life-answer \(short(number)) of age \(age) ms"
        case .refusal(let boot, let original, _): "refusal of \(boot), for \(original)"
        case .wantAdmission(let node): "want-admission of \(short(node))"
        case .application(let payload): "payload of \(payload.count) B"
        case .joinRequest: "join-request"
        case .joinReply: "join-reply"
        case .joinRefused(_, _, let refusal): "join-refused \(refusal)"
        case .passedOn: "passed-on join-request"
        case .introduction(_, let credentials): "introduction \(list(credentials))"
        }
    }

    private static func list(_ rumours: [Rumour]) -> String {
        "[" + rumours.prefix(12).map(text).joined(separator: ", ")
            + (rumours.count > 12 ? ", … \(rumours.count)" : "") + "]"
    }

    private static func text(of rumour: Rumour) -> String {
        switch rumour {
        case .alive(let alive): "alive \(short(alive.subject)):\(alive.incarnation)"
        case .leave(let leave): "leave \(short(leave.subject)):\(leave.incarnation)"
        case .suspect(let suspect):
            "suspect \(short(suspect.subject)):\(suspect.incarnation) by \(short(suspect.accuser))"
        case .admission(let admission): "admission \(short(admission.nodeKey.id))"
        case .ringChange(let certificate):
            "amendment \(certificate.ringChange.mark) by \(short(certificate.signer))"
        }
    }

    private static func short(_ number: UInt64) -> String { String(number & 0xFFFF, radix: 16) }
    private static func short(_ node: NodeID) -> String { String(node.description.prefix(4)) }
}
