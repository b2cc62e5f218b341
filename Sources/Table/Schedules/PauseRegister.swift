package import Model

/// Whether a schedule is paused, and when it was last resumed; grow-only.
///
/// A merge keeps the higher `version`. If a pause and a resume are applied concurrently to the same
/// version, the pause wins.
package struct PauseRegister: Hashable, Sendable {
    /// A counter that rises with each pause or resume; it is odd while the schedule is paused.
    private var version: UInt32 = 0
    /// When the schedule was last resumed; unstarted runs that were due by then are skipped.
    package private(set) var resumed = WallTime(milliseconds: 0)

    /// Whether the last change was a pause.
    package var isPaused: Bool { version % 2 == 1 }

    /// The register after a pause; pausing again overrides a resume that is still in transit.
    package var paused: PauseRegister { advanced(by: isPaused ? 2 : 1) }

    /// The register after a resume, which changes nothing unless the schedule is paused.
    package func resumed(at time: WallTime) -> PauseRegister {
        guard isPaused else { return self }
        var next = advanced(by: 1)
        next.resumed = max(resumed, time)
        return next
    }

    @discardableResult
    mutating func join(_ other: PauseRegister) -> Bool {
        let before = self
        version = max(version, other.version)
        resumed = max(resumed, other.resumed)
        return self != before
    }

    private func advanced(by step: UInt32) -> PauseRegister {
        var next = self
        next.version = UInt32(clamping: UInt64(version) + UInt64(step))
        return next
    }
}

extension PauseRegister: WireCodable {
    /// Writes a schedule's pause counter and the time when it was last resumed.
    package func encode(into writer: inout ByteWriter) {
        writer.varint(UInt64(version))
        resumed.encode(into: &writer)
    }

    /// Reads a schedule's pause counter and the time when it was last resumed.
    package init(from reader: inout ByteReader) throws(CodecError) {
        version = try reader.varint32()
        resumed = try WallTime(from: &reader)
        guard version > 0, resumed.milliseconds >= 0 else { throw .malformed }
    }
}
