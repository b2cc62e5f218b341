package import Model

/// A message that replicates a map of registers.
package enum RegisterMessage<Row: WireCodable & Hashable & Sendable>: Hashable, Sendable {
    /// The sender's map has this fingerprint.
    case offer(fingerprint: UInt64)
    /// Rows of the sender's map; with `wantsYours`, the receiver replies with all its rows.
    case rows([Row], wantsYours: Bool)
}

extension RegisterMessage: WireCodable {
    /// Writes the kind and its fields.
    package func encode(into writer: inout ByteWriter) {
        switch self {
        case .offer(let fingerprint):
            writer.byte(1)
            writer.fixed64(fingerprint)
        case .rows(let rows, let wantsYours):
            writer.byte(2)
            writer.bool(wantsYours)
            writer.list(rows) { $1.encode(into: &$0) }
        }
    }

    /// Reads a message; throws on an unknown kind.
    package init(from reader: inout ByteReader) throws(CodecError) {
        switch try reader.byte() {
        case 1: self = .offer(fingerprint: try reader.fixed64())
        case 2:
            let wantsYours = try reader.bool()
            let rows = try reader.list(max: RegisterGossip.rowsMax) { (reader) throws(CodecError) in
                try Row(from: &reader)
            }
            self = .rows(rows, wantsYours: wantsYours)
        default: throw .malformed
        }
    }
}
