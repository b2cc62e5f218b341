package import Model

/// A daemon's values for the options that are usually the same on all nodes.
///
/// Peers only compare and show them (`Docs/Internals/Decisions/0103`).
package struct NodeOptions: Hashable, Sendable {
    /// An option's name without dashes; add new ones last, since the position is the wire tag.
    package enum Name: String, CaseIterable, Sendable {
        case retain
        case defaultNetwork = "default-network"
        case defaultRegistry = "default-registry"
        case sharedDir = "shared-dir"
        case userGroup = "user-group"
        case allowVolume = "allow-volume"
        case allowCap = "allow-cap"
        case allowOutboundNetwork = "allow-outbound-network"
        case rootfs
        case logMax = "log-max"
        case stealPolicy = "steal-policy"
        case defaultOnPartition = "default-on-partition"
        case softwareDir = "software-dir"
    }

    private var values: [Name: String] = [:]

    /// The longest value, in bytes.
    package static let valueSizeBytesMax = 40
    /// The bytes of node metadata reserved for `NodeReport.keptRoom` and `missingFiles`.
    package static let headroomBytes = 128

    /// Creates the options of a daemon that uses only defaults.
    package init() {}

    /// An option's value, or `nil` for its default; a long value is cut, and ends in a hash.
    package subscript(name: Name) -> String? {
        get { values[name] }
        set { values[name] = newValue.map(Self.shortened) }
    }

    private static func shortened(_ value: String) -> String {
        guard value.utf8.count > valueSizeBytesMax else { return value }
        let end = "...#" + String(UInt32(truncatingIfNeeded: value.utf8.fnv1a()), radix: 16)
        var start = value.prefix(valueSizeBytesMax)
        while start.utf8.count + end.utf8.count > valueSizeBytesMax { start.removeLast() }
        return start + end
    }
}

extension NodeOptions: WireCodable {
    /// Writes one field for each option that is set.
    package func encode(into writer: inout ByteWriter) {
        for (tag, name) in zip(UInt64(1)..., Name.allCases) {
            if let value = values[name] { writer.field(tag) { $0.string(value) } }
        }
    }

    /// Reads to the end, and skips the options of newer versions.
    package init(from reader: inout ByteReader) throws(CodecError) {
        let names = Name.allCases
        _ = try reader.fields { (tag, content) throws(CodecError) in
            guard (1...UInt64(names.count)).contains(tag) else { return false }
            values[names[Int(tag) - 1]] = try content.string(max: Self.valueSizeBytesMax)
            return true
        }
    }
}
