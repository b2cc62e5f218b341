/// An operator's order for a node to take no new work, and the drain's progress.
///
/// The node keeps it on its disk and advertises it in its metadata.
package struct NodeDrain: Hashable, Sendable {
    /// Whether the node has handed over everything, and can be switched off.
    package var isComplete = false
    /// Whether the deadline also stops tasks whose restart policy forbids a rerun.
    package var isForced = false
    /// When the drain began, by the node's clock.
    package var since: WallTime?
    /// When the node's running tasks will be moved elsewhere, by the node's clock; `nil` lets them
    /// finish.
    package var deadline: WallTime?
    /// The operator's reason for the drain; empty if none was given.
    package var reason = ""

    /// The longest reason, in bytes.
    package static let reasonSizeBytesMax = 200

    /// Makes a drain that has just begun.
    package init(since: WallTime? = nil) { self.since = since }

    /// The state as users see it.
    package var stateName: String { isComplete ? "drained" : "draining" }
}

extension NodeDrain: WireCodable {
    /// Writes one byte of flags, and then tagged fields.
    package func encode(into writer: inout ByteWriter) {
        writer.byte((isComplete ? 1 : 0) | (isForced ? 2 : 0))
        if let since { writer.field(1) { since.encode(into: &$0) } }
        if let deadline { writer.field(2) { deadline.encode(into: &$0) } }
        if !reason.isEmpty { writer.field(3) { $0.string(reason) } }
    }

    /// Decodes a drain from all remaining input, skipping flags and fields of newer versions.
    package init(from reader: inout ByteReader) throws(CodecError) {
        self.init()
        let flags = try reader.byte()
        (isComplete, isForced) = (flags & 1 != 0, flags & 2 != 0)
        _ = try reader.fields { (tag, content) throws(CodecError) in
            switch tag {
            case 1: since = try WallTime(from: &content)
            case 2: deadline = try WallTime(from: &content)
            case 3: reason = try content.string(max: NodeDrain.reasonSizeBytesMax)
            default: return false
            }
            return true
        }
    }
}
