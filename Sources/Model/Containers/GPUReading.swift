/// One GPU's latest readings from its driver; unreported values are `nil`.
package struct GPUReading: Hashable, Sendable {
    /// One task's part of the GPU.
    package struct Part: Hashable, Sendable {
        /// The task or chunk.
        package var task: TaskID
        /// What it has asked for, in MiB.
        package var mebibytes: UInt32
        /// What it uses, in MiB; `nil` if the driver does not say.
        package var usedMebibytes: UInt32?

        package init(task: TaskID, mebibytes: UInt32, usedMebibytes: UInt32?) {
            (self.task, self.mebibytes, self.usedMebibytes) = (task, mebibytes, usedMebibytes)
        }

        /// Whether the task uses more than it has asked for.
        package var isExceeded: Bool { usedMebibytes ?? 0 > mebibytes }
    }

    /// The GPU.
    package var device: Device
    /// The GPU's model, such as `A100`.
    package var model: String
    /// The GPU's total memory and its used memory, in bytes.
    package var memoryBytes, usedBytes: UInt64?
    /// The GPU's utilization, from 0 to 100.
    package var percent: UInt64?
    /// The GPU's compute processes that belong to no task, for display.
    package var outsiders = ""
    /// Whether processes outside Magpie use so much of the GPU that no task gets all of it.
    package var isBusy = false
    /// The task or chunk to which the GPU is assigned; of several, the first.
    package var holder: TaskID?
    /// For how many seconds the holder has left the GPU idle; it is not part of the encoding.
    package var idleSeconds: UInt64 = 0
    /// The tasks that share the GPU; they are not part of the encoding, nor is anything below.
    package var parts: [Part] = []
    /// Whether the driver lets only one process compute on the GPU.
    package var isExclusive = false
    /// The part of `memoryBytes` that the driver keeps for itself.
    package var reservedBytes: UInt64 = 0
    /// The memory that each container's processes use, in MiB.
    package var taskMebibytes: [ContainerID: UInt32] = [:]
    /// The memory that programs outside Magpie use, in MiB.
    package var outsideMebibytes: UInt32 = 0

    /// The most GPU readings that one node reports.
    package static let countMax = 256
    /// The most parts that are reported for one GPU.
    package static let partsMax = 4_096
    /// The longest encoded string, in bytes.
    private static let textSizeBytesMax = 256
    /// Readings of this size or more are rejected, so that sums do not overflow.
    private static let figureMax: UInt64 = 1 << 52

    /// Describes a GPU without readings.
    package init(_ device: Device, model: String) { (self.device, self.model) = (device, model) }

    /// The memory that parts may share, in MiB; `nil` if the GPU takes no parts.
    package var sharedMebibytes: UInt32? {
        let size = UInt32(clamping: (memoryBytes.map { $0 - min($0, reservedBytes) } ?? 0) >> 20)
        return isExclusive || size < Resources.gpuParts.lowerBound ? nil : size
    }

    /// The tasks or chunks that have the GPU, or a part of it.
    package var holders: [TaskID] { parts.isEmpty ? holder.map { [$0] } ?? [] : parts.map(\.task) }
}

extension GPUReading: WireCodable {
    package func encode(into writer: inout ByteWriter) {
        for text in [device.name, model, outsiders] {
            writer.string(text.cut(toBytes: Self.textSizeBytesMax))
        }
        for figure in [memoryBytes, usedBytes, percent] {
            writer.varint(figure.map { $0 &+ 1 } ?? 0)
        }
        writer.bool(isBusy)
        writer.bool(holder != nil)
        holder?.encode(into: &writer)
    }

    package init(from reader: inout ByteReader) throws(CodecError) {
        func text() throws(CodecError) -> String { try reader.string(max: Self.textSizeBytesMax) }
        func figure() throws(CodecError) -> UInt64? {
            let number = try reader.varint()
            guard number <= Self.figureMax else { throw .malformed }
            return number == 0 ? nil : number - 1
        }
        self.init(Device(resource: ResourceCounts.gpu, name: try text()), model: try text())
        outsiders = try text()
        (memoryBytes, usedBytes, percent) = try (figure(), figure(), figure())
        isBusy = try reader.bool()
        holder = try reader.bool() ? try TaskID(from: &reader) : nil
    }
}

extension [GPUReading] {
    /// The most card sizes that a node advertises.
    package static let sizesMax = 8

    /// The different sizes of the GPUs that take parts, in MiB, rising.
    package var sharedSizes: [UInt32] {
        Set(compactMap(\.sharedMebibytes)).sorted().suffix(Self.sizesMax)
    }
}

/// An attempt's GPUs, and how much it used them.
package struct GPUUsage: Hashable, Sendable {
    /// The `shortName` of each GPU.
    package var names: [String]
    /// The mean utilization, from 0 to 100; `nil` without a reading.
    package var meanPercent: UInt64?
    /// The peak memory use of all the GPUs together, or of the task's part, in MiB.
    package var peakMebibytes: UInt64?
    /// The memory of the GPU, in MiB, if it is only one and takes parts.
    package var cardMebibytes: UInt32?

    /// Describes GPUs that were not measured.
    package init(names: [String]) { self.names = names }

    /// Parses the format of `field`.
    init?(field: String) {
        let parts = field.split(separator: " ", omittingEmptySubsequences: false)
        guard parts.count >= 3 else { return nil }
        names = parts[0].split(separator: ",").map(String.init)
        (meanPercent, peakMebibytes) = (UInt64(parts[1]), UInt64(parts[2]))
        cardMebibytes = parts.count > 3 ? UInt32(parts[3]) : nil
    }

    /// The usage as an `OutcomeReason` stores it.
    var field: String {
        var words = [names.joined(separator: ",")]
        words += [meanPercent, peakMebibytes].map { $0?.description ?? "" }
        if let cardMebibytes { words.append("\(cardMebibytes)") }
        return words.joined(separator: " ")
    }
}

/// The label that names the model of a node's GPUs.
package enum GPULabel {
    /// The text before the GPU model in the label.
    package static let prefix = "gpu="

    /// Whether a label meets a GPU model constraint, ignoring case, `-` and `_`.
    package static func matches(_ constraint: String, _ labels: [String]) -> Bool {
        func plain(_ label: String) -> String {
            label.lowercased().filter { $0 != "-" && $0 != "_" }
        }
        return constraint.utf8.starts(with: prefix.utf8)
            && labels.contains { plain($0) == plain(constraint) }
    }
}
