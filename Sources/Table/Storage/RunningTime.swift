import Model

/// For how long this node has run in all its lives, in whole minutes: the clock of retentions.
///
/// A wall clock may be wrong, and a monotonic one begins anew with its machine. The disk keeps the
/// count in the row of each ended task, and by itself: ever more rarely, so that it stays quiet. What
/// a stop takes from the count makes ended tasks stay longer, never shorter.
struct RunningTime: Sendable {
    private let start: Instant
    /// Of earlier lives, as far as the disk tells.
    private var earlierMinutes: UInt32 = 0
    /// When the count is to be written by itself again.
    private(set) var writeDue: Instant

    /// Where the count ends, after 31 years: a record has three bytes for it.
    static let minutesMax: UInt32 = 1 << 24 - 1
    /// How often the count is written by itself in a life that has just begun.
    static let writeInterval: Duration = .seconds(300)
    /// Later, so much of a life is waited for: a stop takes a fifth of it at most.
    static let runningTimeShareWaited = 0.25

    init(startingAt now: Instant) {
        start = now
        writeDue = now + RunningTime.writeInterval
    }

    /// The count at a time of this life.
    func minutes(at now: Instant) -> UInt32 {
        let minutes = Int64(earlierMinutes) + (now - start).nanoseconds / 60_000_000_000
        return min(UInt32(clamping: minutes), RunningTime.minutesMax)
    }

    /// The disk says that the count has been as high: it goes on from there, or from higher.
    mutating func resume(from minutes: UInt32) {
        earlierMinutes = max(earlierMinutes, minutes)
    }

    /// For how long the node had run, when this life began, since an earlier one's count.
    ///
    /// Whatever was counted then may have come at the end of its minute.
    func ran(since minutes: UInt32) -> Duration {
        .seconds(60 * max(Int64(earlierMinutes) - Int64(minutes) - 1, 0))
    }

    /// The count is written now.
    mutating func written(at now: Instant) {
        writeDue =
            now + max(RunningTime.writeInterval, (now - start) * RunningTime.runningTimeShareWaited)
    }

    // MARK: Disk

    private static let key: [UInt8] = [1]

    /// The count's own row.
    static func row(_ minutes: UInt32) -> DurableWrite {
        var value = ByteWriter()
        value.varint(UInt64(minutes))
        return .put(.runningTime, key: key, value: value.bytes)
    }

    /// Reads a count.
    static func minutes(from reader: inout ByteReader) throws(CodecError) -> UInt32 {
        UInt32(truncatingIfNeeded: try reader.varint(max: UInt64(minutesMax)))
    }

    /// Goes on from the count's own row; without one, ended tasks tell.
    mutating func restore(_ image: DurableImage) {
        guard let value = image.value(of: RunningTime.key, in: .runningTime) else { return }
        var reader = ByteReader(value)
        if let minutes = try? RunningTime.minutes(from: &reader) { resume(from: minutes) }
    }
}
