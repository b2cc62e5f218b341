/// Amounts of named resources, such as GPUs or licences.
package struct ResourceCounts: Hashable, Sendable {
    /// The amount of one resource.
    package struct Entry: Hashable, Sendable {
        /// The resource's name, such as `gpu`.
        package let name: String
        /// The number of units of the resource, 1 or more.
        package fileprivate(set) var count: UInt32
    }

    /// The resources with a nonzero count, sorted by name.
    package private(set) var entries: [Entry] = []

    /// The name under which GPUs are counted.
    package static let gpu = "gpu"
    /// The most resources that a task requests, or a node offers.
    package static let countMax = 16
    /// The longest name, in bytes.
    package static let nameSizeBytesMax = 32

    /// Makes counts, by default none.
    package init(_ counts: [String: UInt32] = [:]) {
        for (name, count) in counts { self[name] = count }
    }

    /// Whether every count is zero.
    package var isEmpty: Bool { entries.isEmpty }

    /// The amount of a resource; 0 when there is none.
    package subscript(name: String) -> UInt32 {
        get { entries.first { $0.name == name }?.count ?? 0 }
        set {
            entries.removeAll { $0.name == name }
            guard newValue > 0 else { return }
            let index = entries.firstIndex { $0.name > name } ?? entries.count
            entries.insert(Entry(name: name, count: newValue), at: index)
        }
    }

    /// Adds the counts, saturating on overflow, since peers may send any amount.
    package static func + (left: ResourceCounts, right: ResourceCounts) -> ResourceCounts {
        var sum = left
        for entry in right.entries {
            sum[entry.name] = UInt32(clamping: UInt64(left[entry.name]) + UInt64(entry.count))
        }
        return sum
    }

    /// Subtracts `taken`, stopping at zero for each resource.
    package func left(after taken: ResourceCounts) -> ResourceCounts {
        var rest = self
        for entry in taken.entries { rest[entry.name] -= min(rest[entry.name], entry.count) }
        return rest
    }

    /// The smaller amount of each resource.
    package func minimum(_ other: ResourceCounts) -> ResourceCounts {
        var least = self
        for entry in entries { least[entry.name] = min(entry.count, other[entry.name]) }
        return least
    }

    /// Whether `capacity` has at least as much of each resource.
    package func fits(within capacity: ResourceCounts) -> Bool {
        entries.allSatisfy { $0.count <= capacity[$0.name] }
    }

    /// Whether a text can name a resource: lower-case letters, digits, `_`, `.` and `-`.
    package static func isName(_ text: String) -> Bool {
        let letters = UInt8(ascii: "a")...UInt8(ascii: "z")
        let digits = UInt8(ascii: "0")...UInt8(ascii: "9")
        guard let first = text.utf8.first, letters.contains(first) else { return false }
        return text.utf8.count <= nameSizeBytesMax
            && text.utf8.allSatisfy {
                letters.contains($0) || digits.contains($0) || "_.-".utf8.contains($0)
            }
    }
}

extension ResourceCounts: WireCodable {
    /// Writes each name and its count.
    package func encode(into writer: inout ByteWriter) {
        writer.list(entries) { writer, entry in
            writer.string(entry.name)
            writer.varint(UInt64(entry.count))
        }
    }

    /// Reads valid names in rising order, each with a positive count.
    package init(from reader: inout ByteReader) throws(CodecError) {
        entries = try reader.list(max: ResourceCounts.countMax) { (reader) throws(CodecError) in
            let name = try reader.string(max: ResourceCounts.nameSizeBytesMax)
            return Entry(name: name, count: try reader.varint32())
        }
        guard entries.allSatisfy({ $0.count > 0 && ResourceCounts.isName($0.name) }),
            zip(entries, entries.dropFirst()).allSatisfy({ $0.name < $1.name })
        else { throw .malformed }
    }
}
