package import Model

/// Remembers how many GPUs the machine had, so that a card that is gone after a reboot is noticed.
package struct GPUCount: Sendable {
    /// The key of the stored count in `DurableSpace.identity`.
    private static let key: [UInt8] = [19]

    /// The most GPUs that the machine has had since a node admin last accepted their number.
    private var expected: Int
    /// How many GPUs the driver has found; `nil` until it knows.
    private var found: Int?

    /// Restores the count from disk.
    package init(restored: DurableImage) {
        var reader = ByteReader(restored.value(of: Self.key, in: .identity) ?? [])
        expected = Int((try? reader.varint32()) ?? 0)
    }

    /// Records how many GPUs the machine has; returns the disk writes.
    package mutating func found(_ count: Int) -> [DurableWrite] {
        found = count
        return count > expected ? accept() : []
    }

    /// Takes the present number of GPUs as the right one; returns the disk writes.
    package mutating func accept() -> [DurableWrite] {
        guard let found, found != expected else { return [] }
        expected = found
        var writer = ByteWriter()
        writer.varint(UInt64(clamping: found))
        return [.put(.identity, key: Self.key, value: writer.bytes)]
    }

    /// The fault of a machine with fewer GPUs than it had.
    package var faults: [MachineFault] {
        guard let found, found < expected else { return [] }
        return [MachineFault(.gpuGone, "\(found) of \(expected)")]
    }
}
