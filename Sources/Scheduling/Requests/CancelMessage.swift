import Messaging
import Model
import Table

/// The tasks that one bulk cancel is about.
package struct CancelSelection: Equatable, Sendable {
    /// The cancel's number on the node that accepted it.
    var number: UInt64
    var filter: TaskFilter
    /// The highest task ID known when the cancel began; later submissions are left alone.
    var lastTask: TaskID
    /// The submitter whose tasks are canceled; `nil` for all.
    var submitter: String?

    /// How many names, and how many labels, a filter may have.
    static let termsMax = 1_024

    /// Whether a filter fits into a message.
    static func isWithinBounds(_ filter: TaskFilter) -> Bool {
        [filter.names, filter.labels].allSatisfy { terms in
            terms.count <= termsMax
                && terms.allSatisfy { $0.utf8.count <= TaskFilter.labelSizeBytesMax }
        }
    }

    /// Whether a task is open and selected; a chunk is selected with its array.
    func contains(_ record: TaskRecord) -> Bool {
        guard record.outcome == nil else { return false }
        let spec = record.spec
        return record.queueID <= lastTask
            && (submitter == nil || spec.submitter == submitter)
            && filter.contains(name: spec.name, labels: spec.labels)
    }

    /// Up to `size` of the next selected tasks, and the next page's start, if any.
    func page(
        from first: TaskID?, size: Int, of table: TaskTable
    ) -> (found: [TaskRecord], next: TaskID?) {
        var walk = TableWalk(from: first)
        let found = walk.advance(in: table, atMost: size) { $0.isListed && contains($0) }
        return (found, walk.position.flatMap { $0 <= lastTask ? $0 : nil })
    }
}

/// A bulk cancel's message between nodes; delivery is unreliable.
enum CancelMessage: Equatable {
    /// Asks a peer not to start these tasks for `CancelHolds.lifetime`; repeated during the cancel.
    case hold(CancelSelection)
    /// Confirms that the sender will not start the tasks of the bulk cancel with this number.
    case held(UInt64)
}

extension CancelMessage: WireCodable {
    func encode(into writer: inout ByteWriter) {
        switch self {
        case .hold(let selection):
            writer.byte(selection.submitter == nil ? 1 : 3)
            writer.varint(selection.number)
            writer.list(selection.filter.names) { $0.string($1) }
            writer.list(selection.filter.labels) { $0.string($1) }
            selection.lastTask.encode(into: &writer)
            if let submitter = selection.submitter { writer.string(submitter) }
        case .held(let number):
            writer.byte(2)
            writer.varint(number)
        }
    }

    init(from reader: inout ByteReader) throws(CodecError) {
        let (kind, number) = (try reader.byte(), try reader.varint())
        switch kind {
        case 1, 3:
            let filter = TaskFilter(
                names: try CancelMessage.terms(from: &reader),
                labels: try CancelMessage.terms(from: &reader))
            let lastTask = try TaskID(from: &reader)
            let submitter = kind == 3 ? try reader.string(max: TaskSpec.submitterSizeBytesMax) : nil
            self = .hold(
                CancelSelection(
                    number: number, filter: filter, lastTask: lastTask, submitter: submitter))
        case 2: self = .held(number)
        default: throw .malformed
        }
    }

    private static func terms(from reader: inout ByteReader) throws(CodecError) -> [String] {
        try reader.list(max: CancelSelection.termsMax) { (reader) throws(CodecError) in
            try reader.string(max: TaskFilter.labelSizeBytesMax)
        }
    }
}

extension Action {
    /// Sends a message to a peer.
    static func send(cancel message: CancelMessage, to peer: NodeID) -> Action {
        .send(.cancel(message.encoded[...]), to: peer)
    }
}
