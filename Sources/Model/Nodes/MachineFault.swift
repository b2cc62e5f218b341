/// Something that a node's machine lacks at the moment; its daemon finds that out, and tells all peers.
package struct MachineFault: Hashable, Sendable {
    /// What is wrong; the raw value is on the wire.
    package enum Kind: UInt8, CaseIterable, Sendable {
        /// The machine no longer has the address that the node advertises.
        case addressLost = 1
        /// Peers cannot connect to the node's port; the subject is its `Firewall`.
        case portClosed = 2
        /// Peers cannot connect to the ports of its ranks; the subject is its `Firewall`.
        case rankPortsClosed = 3
        /// It cannot connect to the port of the peer whose `key` is the subject.
        case peerClosed = 4
        /// It cannot connect to the ports of that peer's ranks.
        case peerRankPortsClosed = 5
        /// The folder that is the subject lacks its mount.
        case unmounted = 6
        /// The GPUs that the subject names are gone, or need a reset.
        case gpuLost = 7
        /// The GPUs' driver gives no answer; the subject says how.
        case gpuDriverFailing = 8
        /// The CDI spec that is the subject names files that are missing.
        case gpuSpecOutdated = 9
        /// It has its GPUs from the driver alone, and cannot add them to an image.
        case gpuSpecMissing = 10
        /// Programs outside Magpie use GPUs; the subject names both.
        case gpuBusy = 11
        /// NVIDIA's libraries have another version than its kernel module, as after an upgrade.
        case gpuDriverMismatch = 12
        /// The GPUs' driver has neither answered nor failed yet, so any card may be busy.
        case gpuDriverAwaited = 13
        /// It lacks `/dev/nvidia-uvm`, without which CUDA does not start.
        case gpuUVMMissing = 14
    }

    /// What is wrong.
    package let kind: Kind
    /// What it is about; empty if there was no room for that.
    package let subject: String

    /// The most faults that a node advertises.
    package static let countMax = 16
    /// The longest subject that it advertises, in bytes.
    package static let subjectSizeBytesMax = 128

    /// Describes a fault.
    package init(_ kind: Kind, _ subject: String = "") {
        (self.kind, self.subject) = (kind, subject)
    }

    /// How a subject names a peer.
    package static func key(of node: NodeID) -> String { String("\(node)".prefix(12)) }

    /// Writes a list of faults.
    package static func encode(_ faults: [MachineFault], into writer: inout ByteWriter) {
        writer.list(faults) {
            $0.byte($1.kind.rawValue)
            $0.string($1.subject)
        }
    }

    /// Reads such a list, without the kinds of newer versions.
    package static func list(from reader: inout ByteReader) throws(CodecError) -> [MachineFault] {
        try reader.list(max: countMax) { (reader) throws(CodecError) -> MachineFault? in
            let (kind, subject) = (try reader.byte(), try reader.string(max: subjectSizeBytesMax))
            return Kind(rawValue: kind).map { MachineFault($0, subject) }
        }.compactMap { $0 }
    }
}
