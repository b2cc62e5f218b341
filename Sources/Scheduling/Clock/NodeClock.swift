import Execution
import Messaging
package import Model

/// The time of day, by this node's clock and by most of its peers'.
package struct NodeClock: Sendable {
    /// This node's own clock.
    package private(set) var wall: WallClock
    /// Tracks the time that most nodes' clocks have passed.
    package var agreement: ClockAgreement
    private var watch = ClockWatch()

    /// Starts the clock from a first reading of the time of day.
    package init(_ wallTime: WallTime, _ configuration: some SchedulingSettings, at now: Instant) {
        wall = WallClock(wallTime, at: now)
        agreement = ClockAgreement(mutation: configuration.mutation)
    }

    /// The latest time that this node's clock and most of its peers' have passed; may go backwards.
    ///
    /// It is `nil` unless the clocks are known to agree; they are compared only if an alarm is set.
    func agreedTime(at now: Instant) -> WallTime? {
        agreement.reached(own: wall.time(at: now), at: now)
    }

    /// Why there is no `agreedTime`, as a clause about this node: "its clock is 60 s behind …".
    func disagreement(at now: Instant) -> String? {
        agreement.disagreement(own: wall.time(at: now), at: now)
    }

    /// A time that has passed even if this node's clock is ahead of the others.
    package func cautiousTime(at now: Instant) -> WallTime {
        watch.cautiousTime(own: wall.time(at: now), at: now)
    }

    /// The fault of a clock that is a minute or more away from most others.
    package func faults(at now: Instant) -> [MachineFault] {
        guard let lead = watch.lead(of: wall.time(at: now), at: now) else { return [] }
        // Round to minutes, so that the text does not change with each reading.
        let size = Duration.seconds((abs(lead.seconds) / 60).rounded() * 60).shortText
        return [
            MachineFault(.clockOff, "\(size) \(lead > .zero ? "ahead of" : "behind") its peers'")
        ]
    }

    /// Compares the clock with those of a few peers, if that is due; call it every few seconds.
    package mutating func compare(with panel: ClockPanel, at now: Instant) -> [Action] {
        watch.poll(panel.peers, own: wall.time(at: now), at: now)
    }

    /// Takes a new reading of the wall clock.
    package mutating func set(_ wallTime: WallTime, at now: Instant) {
        watch.clockRead(jump: wallTime - wall.time(at: now))
        agreement.clockRead(jump: wallTime - wall.time(at: now), at: now)
        wall = WallClock(wallTime, at: now)
    }

    /// Handles a peer's `ClockMessage`.
    package mutating func received(_ bytes: [UInt8], from peer: NodeID, at now: Instant) -> [Action]
    {
        guard let message = try? ClockMessage(decoding: bytes) else {
            return [.drop("malformed payload")]
        }
        if case .answer(let time, let sent) = message {
            watch.record(time, of: peer, asked: sent, at: now)
        }
        return agreement.received(message, from: peer, own: wall.time(at: now), at: now)
    }
}
