import Lock
import Model

/// Models only the latency of the disk that a node's lock writes to; it stores no data.
///
/// Writes that arrive during a sync form the next batch, as in `WriteQueue`. Task table changes
/// share the disk, and may keep it busy.
struct LockDisk {
    /// The ticket of the last write queued for the next batch.
    private var waiting: LockTicket?
    /// The ticket of the last write in the batch being synced.
    private var underWay: LockTicket?
    /// When the current batch starts; until then, more writes may join it.
    private var begins: Int64 = 0
    private var isIdle = true

    /// The range of disk sync times, equal to the full simulation's defaults in `Machine`.
    private static let sync = (least: Duration.microseconds(80), most: Duration.microseconds(500))

    /// Submits a write; `changes` is the node's rate of table writes per second.
    ///
    /// - Returns: When the write will be durable; `nil` if the disk was busy.
    mutating func submit(
        _ ticket: LockTicket, at now: Int64, changes: Double, using random: inout SeededGenerator
    ) -> Int64? {
        guard isIdle else {
            if now < begins { underWay = ticket } else { waiting = ticket }
            return nil
        }
        isIdle = false
        underWay = ticket
        begins = now + LockDisk.remainingBusyTime(changes, using: &random)
        return begins + LockDisk.length(using: &random)
    }

    /// Completes the current batch, and returns the ticket of its last write.
    mutating func finish() -> LockTicket? { underWay.take() }

    /// Starts a batch of all queued writes; returns when it ends, or `nil` if there are none.
    mutating func begin(at now: Int64, using random: inout SeededGenerator) -> Int64? {
        underWay = waiting
        waiting = nil
        begins = now
        isIdle = underWay == nil
        return isIdle ? nil : now + LockDisk.length(using: &random)
    }

    private static func length(using random: inout SeededGenerator) -> Int64 {
        random.nanoseconds(sync.least, sync.most)
    }

    /// Samples how long a lock write must wait for a write of task table changes that is in
    /// progress.
    ///
    /// If on average c changes arrive at random during one write, the disk writes e^c times in a row
    /// and then idles until the next change. So the share of time it is busy is c·e^c / (1 + c·e^c).
    ///
    /// - Parameters:
    ///   - changes: How many table changes the node persists per second.
    ///   - random: Decides whether a change is being written, and for how much longer.
    /// - Returns: Nanoseconds; zero if the disk is not busy.
    private static func remainingBusyTime(_ changes: Double, using random: inout SeededGenerator)
        -> Int64
    {
        let (least, most) = (sync.least.seconds, sync.most.seconds)
        let perWrite = changes * (least + most) / 2
        let busy = perWrite * exponential(min(perWrite, 50))
        guard random.fraction() < busy / (1 + busy) else { return 0 }
        // Draw a length-biased write duration, since a random moment more often falls in a long
        // write.
        let squares = least * least + random.fraction() * (most * most - least * least)
        return Int64(random.fraction() * squares.squareRoot() * 1e9)
    }
}
