import Messaging
import Model

/// A drain message between nodes; delivery is unreliable.
enum DrainMessage: Equatable {
    /// A client's command for the receiver; repeated under the same number until it is answered.
    case command(UInt64, DrainCommand)
    /// The reply to a command.
    case report(UInt64, DrainReport)
    case refusal(UInt64, Refusal)

    private static let textSizeBytesMax = 4_096
}

extension DrainMessage: WireCodable {
    func encode(into writer: inout ByteWriter) {
        switch self {
        case .command(let number, let command):
            writer.byte(command == .status ? 1 : command == .resume ? 2 : 3)
            writer.varint(number)
            guard case .start(let deadline, let isForced, let reason) = command else { return }
            DrainMessage.write(deadline, into: &writer)
            writer.bool(isForced)
            writer.bool(reason != nil)
            if let reason { writer.string(reason) }
        case .report(let number, let report):
            writer.byte(report.unsaved.isEmpty ? 4 : 6)
            writer.varint(number)
            writer.byte(report.step?.rawValue ?? 0)
            DrainMessage.write(report.timeLeft, into: &writer)
            writer.varint(UInt64(report.runningCount))
            writer.list(report.unmovable) { $1.encode(into: &$0) }
            writer.varint(UInt64(report.uncopiedCount))
            if !report.unsaved.isEmpty {
                writer.list(report.unsaved) { $1.encode(into: &$0) }
                writer.bool(report.isStalled)
            }
            report.drain?.encode(into: &writer)
        case .refusal(let number, let refusal):
            writer.byte(5)
            writer.varint(number)
            writer.string(refusal.code.rawValue)
            writer.string(refusal.message)
        }
    }

    init(from reader: inout ByteReader) throws(CodecError) {
        let (kind, number) = (try reader.byte(), try reader.varint())
        switch kind {
        case 1: self = .command(number, .status)
        case 2: self = .command(number, .resume)
        case 3:
            let (deadline, isForced) = (try DrainMessage.duration(from: &reader), try reader.bool())
            let reason =
                try reader.bool() ? try reader.string(max: NodeDrain.reasonSizeBytesMax) : nil
            self = .command(number, .start(deadline: deadline, isForced: isForced, reason: reason))
        case 4, 6:
            var report = DrainReport(step: DrainReport.Step(rawValue: try reader.byte()))
            report.timeLeft = try DrainMessage.duration(from: &reader)
            report.runningCount = Int(try reader.varint32())
            report.unmovable = try reader.list(max: DrainReport.unmovableMax) {
                (reader) throws(CodecError) in try TaskID(from: &reader)
            }
            report.uncopiedCount = Int(try reader.varint32())
            if kind == 6 {
                report.unsaved = try reader.list(max: DrainReport.unmovableMax) {
                    (reader) throws(CodecError) in try DrainReport.Unsaved(from: &reader)
                }
                guard !report.unsaved.isEmpty else { throw .notCanonical }
                report.isStalled = try reader.bool()
            }
            if reader.remaining > 0 { report.drain = try NodeDrain(from: &reader) }
            self = .report(number, report)
        case 5:
            let code = Refusal.Code(rawValue: try reader.string(max: DrainMessage.textSizeBytesMax))
            let text = try reader.string(max: DrainMessage.textSizeBytesMax)
            self = .refusal(number, Refusal(code ?? .unavailable, text))
        default: throw .malformed
        }
    }

    private static func write(_ duration: Duration?, into writer: inout ByteWriter) {
        writer.bool(duration != nil)
        if let duration { writer.varint(UInt64(clamping: duration.nanoseconds)) }
    }

    private static func duration(from reader: inout ByteReader) throws(CodecError) -> Duration? {
        guard try reader.bool() else { return nil }
        return .nanoseconds(try reader.varint(max: UInt64(DrainCommand.deadlineMax.nanoseconds)))
    }
}

extension DrainReport.Unsaved {
    fileprivate func encode(into writer: inout ByteWriter) {
        task.encode(into: &writer)
        writer.string(failure.cause.rawValue)
        writer.string(failure.detail)
    }

    fileprivate init(from reader: inout ByteReader) throws(CodecError) {
        let (task, limit) = (try TaskID(from: &reader), CheckpointFailure.detailSizeBytesMax)
        let cause = CheckpointFailure.Cause(rawValue: try reader.string(max: limit)) ?? .failed
        self.init(task: task, failure: .init(cause, detail: try reader.string(max: limit)))
    }
}

extension Action {
    /// Sends a message to a peer.
    static func send(drain message: DrainMessage, to peer: NodeID) -> Action {
        .send(.drain(message.encoded[...]), to: peer)
    }
}

/// A client's request to start, end or query a member's drain.
package enum DrainCommand: Hashable, Sendable {
    /// Only report the drain's state.
    case status
    /// Take no new work, and move the running tasks after `deadline`.
    ///
    /// An already draining node keeps its deadline and reason, unless new ones are given.
    case start(deadline: Duration? = nil, isForced: Bool = false, reason: String? = nil)
    /// Take work again.
    case resume

    /// The longest deadline: a year.
    static let deadlineMax: Duration = .seconds(365 * 86_400)
}
