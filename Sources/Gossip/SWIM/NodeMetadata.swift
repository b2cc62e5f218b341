package import Model

/// A node's self-description, which it signs and gossips to all.
package struct NodeMetadata: Hashable, Sendable {
    /// The node's display name.
    package var name: String
    /// The version of the node's software.
    package var version: String
    /// The resources that the node offers to tasks.
    package var capacity: Resources
    /// The node's `K=V` labels, sorted.
    package var labels: [String]
    /// Whether the node accepts tasks.
    package var isEligible: Bool
    /// The node's timeout preset, which should match the cluster's.
    ///
    /// It is `nil` if the node's release sends no preset, or one that this release does not know.
    package var profile: TimingProfile?
    /// The last feature level, without which a peer of 0.8.0 would switch its features off.
    private var level: UInt32 = 9
    /// Set while an operator has drained the node; `isEligible` is false then.
    package var drain: NodeDrain?
    /// The node's abilities and problems; `nil` if its labels leave no room for them.
    package var report: NodeReport?
    /// The different sizes of the node's GPUs that take parts, in MiB, rising.
    package var gpuSizes: [UInt32] = [] {
        didSet { capacity.offerPart(upTo: gpuSizes.last ?? 0) }
    }
    /// The address to which the node will return, while its machine lacks that one.
    package var usualIP: [UInt8]?

    /// The maximum size of encoded metadata, in bytes; it must fit in one datagram together with
    /// the signatures.
    package static let sizeBytesMax = 512
    /// The longest name and the longest version, in bytes.
    package static let nameSizeBytesMax = 64
    /// The maximum label count.
    package static let labelsMax = 64
    /// The longest label, in bytes.
    package static let labelSizeBytesMax = 256

    /// Whether this metadata is small enough for peers to decode; if not, they would never see the
    /// node.
    package var isWithinBounds: Bool { (try? NodeMetadata(decoding: encoded)) != nil }

    /// Adds a fault to the report; omits its `subject` text, or the whole fault, if it won't fit.
    package mutating func add(_ fault: MachineFault) {
        for subject in [fault.subject.cut(toBytes: MachineFault.subjectSizeBytesMax), ""] {
            report?.faults.append(MachineFault(fault.kind, subject))
            if isWithinBounds { return }
            report?.faults.removeLast()
        }
    }

    package init(
        name: String, version: String, capacity: Resources, labels: [String], isEligible: Bool,
        profile: TimingProfile? = nil
    ) {
        self.name = name
        self.version = version
        self.capacity = capacity
        self.labels = labels
        self.isEligible = isEligible
        self.profile = profile
    }
}

extension NodeMetadata: WireCodable {
    /// Writes all fields, framed by their size.
    package func encode(into writer: inout ByteWriter) {
        var fields = ByteWriter()
        fields.field(1) { $0.string(name) }
        fields.field(2) { $0.string(version) }
        fields.field(3) {
            $0.varint(UInt64(capacity.cpuMillis))
            $0.varint(capacity.memoryBytes)
        }
        if !labels.isEmpty { fields.field(4) { $0.list(labels) { $0.string($1) } } }
        if isEligible { fields.field(5) { $0.byte(1) } }
        if let profile { fields.field(6) { $0.string(profile.rawValue) } }
        if level > 0 { fields.field(7) { $0.varint(UInt64(level)) } }
        if !capacity.counts.isEmpty { fields.field(8) { capacity.counts.encode(into: &$0) } }
        if let drain { fields.field(11) { drain.encode(into: &$0) } }
        if let report {
            fields.field(12) {
                $0.byte(report.abilities)
                $0.raw([UInt8(report.troubles >> 8), UInt8(report.troubles & 0xFF)])
            }
            if let grants = report.grants {
                fields.field(13) { $0.list(grants) { $0.varint(UInt64($1)) } }
            }
            if let machine = report.architecture { fields.field(14) { $0.string(machine) } }
            if !report.missingFiles.isEmpty {
                fields.field(15) { $0.list(report.missingFiles) { $0.varint(UInt64($1)) } }
            }
            if let task = report.keptRoom { fields.field(17) { task.encode(into: &$0) } }
            if let task = report.shortOf { fields.field(18) { task.encode(into: &$0) } }
            if let options = report.options { fields.field(19) { options.encode(into: &$0) } }
            if !report.faults.isEmpty {
                fields.field(20) { MachineFault.encode(report.faults, into: &$0) }
            }
        }
        if !gpuSizes.isEmpty { fields.field(21) { $0.list(gpuSizes) { $0.varint(UInt64($1)) } } }
        if let usualIP { fields.field(22) { PeerAddress(ip: usualIP, port: 0).encode(into: &$0) } }
        writer.blob(fields.bytes)
    }

    /// Reads the fields; skipping unknown ones is safe, as the signature covers the raw bytes.
    package init(from reader: inout ByteReader) throws(CodecError) {
        self.init(
            name: "", version: "", capacity: .zero, labels: [], isEligible: false)
        level = 0
        var fields = ByteReader(try reader.blob(max: NodeMetadata.sizeBytesMax))
        var sizes: [UInt32] = []
        _ = try fields.fields { (tag, content) throws(CodecError) in
            switch tag {
            case 1: name = try content.string(max: NodeMetadata.nameSizeBytesMax)
            case 2: version = try content.string(max: NodeMetadata.nameSizeBytesMax)
            case 3:
                let cpu = try content.varint32()
                capacity = Resources(cpuMillis: cpu, memoryBytes: try content.varint())
            case 4:
                labels = try content.list(max: NodeMetadata.labelsMax) {
                    (reader) throws(CodecError) in
                    try reader.string(max: NodeMetadata.labelSizeBytesMax)
                }
            case 5: isEligible = try content.bool()
            case 6:
                let name = try content.string(max: NodeMetadata.nameSizeBytesMax)
                profile = TimingProfile(rawValue: name)
            case 7: level = try content.varint32()
            case 8: capacity.counts = try ResourceCounts(from: &content)
            case 11: drain = try NodeDrain(from: &content)
            case 12:
                report = NodeReport(abilities: try content.byte(), grants: nil)
                let troubles = try content.raw(2).reduce(0) { $0 << 8 | UInt16($1) } as UInt16
                report?.troubles = troubles
            case 13, 15:
                let fingerprints = try content.list(max: NodeMetadata.sizeBytesMax) {
                    (reader) throws(CodecError) in try reader.varint32()
                }
                if tag == 13 { report?.grants = fingerprints }
                if tag == 15 { report?.missingFiles = fingerprints }
            case 14:
                let machine = try content.string(max: TaskSoftware.architectureSizeBytesMax)
                report?.architecture = machine
            case 17, 18:
                let task = try TaskID(from: &content)
                if tag == 17 { report?.keptRoom = task } else { report?.shortOf = task }
            case 19:
                let options = try NodeOptions(from: &content)
                report?.options = options
            case 20:
                let faults = try MachineFault.list(from: &content)
                report?.faults = faults
            case 21:
                sizes = try content.list(max: [GPUReading].sizesMax) {
                    (reader) throws(CodecError) in try reader.varint32()
                }
            case 22: usualIP = try PeerAddress(from: &content).ip
            default:
                return false
            }
            return true
        }
        gpuSizes = sizes.sorted()
        capacity.offerPart(upTo: gpuSizes.last ?? 0)
    }
}
