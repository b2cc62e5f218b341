import Model

/// This node's total running time across restarts, in minutes: the clock for retention.
///
/// A wall clock may be wrong, and a monotonic one resets on reboot. The count is saved with each
/// ended task, and separately at growing intervals, to keep the disk idle. Losing unsaved minutes
/// only keeps tasks longer.
struct RunningTime: Sendable {
    private let start: Instant
    /// The running time of earlier process instances, as saved on disk.
    private var earlierMinutes: UInt32 = 0
    /// When the running time is next saved.
    private(set) var writeDue: Instant

    /// The longest running time, 31 years: a record has three bytes for it.
    static let minutesMax: UInt32 = 1 << 24 - 1
    /// The shortest interval between periodic saves.
    static let writeInterval: Duration = .seconds(300)
    /// The interval between saves of the running time, as a fraction of the daemon's uptime.
    ///
    /// At most 20 % of the uptime is thus unsaved when the daemon stops.
    static let runningTimeShareWaited = 0.25

    init(startingAt now: Instant) {
        start = now
        writeDue = now + RunningTime.writeInterval
    }

    /// The total running time at `now`.
    func minutes(at now: Instant) -> UInt32 {
        let minutes = Int64(earlierMinutes) + (now - start).nanoseconds / 60_000_000_000
        return min(UInt32(clamping: minutes), RunningTime.minutesMax)
    }

    /// Continues from a running time read from disk, unless a higher one is known.
    mutating func resume(from minutes: UInt32) {
        earlierMinutes = max(earlierMinutes, minutes)
    }

    /// How long the node ran between the saved running time `minutes` and this process's start.
    ///
    /// Subtracts a minute, since `minutes` was rounded down.
    func ran(since minutes: UInt32) -> Duration {
        .seconds(60 * max(Int64(earlierMinutes) - Int64(minutes) - 1, 0))
    }

    /// Notes that the running time was saved, and schedules the next write.
    mutating func written(at now: Instant) {
        writeDue =
            now + max(RunningTime.writeInterval, (now - start) * RunningTime.runningTimeShareWaited)
    }

    // MARK: Disk

    private static let key: [UInt8] = [1]

    /// The write that saves the running time in its own database row.
    static func row(_ minutes: UInt32) -> DurableWrite {
        var value = ByteWriter()
        value.varint(UInt64(minutes))
        return .put(.runningTime, key: key, value: value.bytes)
    }

    /// Decodes a running time in minutes.
    static func minutes(from reader: inout ByteReader) throws(CodecError) -> UInt32 {
        UInt32(truncatingIfNeeded: try reader.varint(max: UInt64(minutesMax)))
    }

    /// Restores the periodically saved running time, if any.
    mutating func restore(_ image: DurableImage) {
        guard let value = image.value(of: RunningTime.key, in: .runningTime) else { return }
        var reader = ByteReader(value)
        if let minutes = try? RunningTime.minutes(from: &reader) { resume(from: minutes) }
    }
}
