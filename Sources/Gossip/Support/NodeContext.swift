import Model

/// What all components of `Membership` share: node ID, settings, clocks and random generator.
///
/// A component takes it `inout` only when it draws random numbers.
struct NodeContext: Sendable {
    let id: NodeID
    /// Identifies this process instance of the node.
    let boot: BootID
    let configuration: GossipConfiguration
    /// The random generator; shared by all components, so that one seed replays a whole run.
    var random: SeededGenerator
    /// The time of the event that is being handled.
    private(set) var now: Instant
    private var wallSample: (time: WallTime, at: Instant)

    init(
        id: NodeID, boot: BootID, configuration: GossipConfiguration, seed: UInt64,
        wallTime: WallTime, at now: Instant
    ) {
        self.id = id
        self.boot = boot
        self.configuration = configuration
        self.now = now
        random = SeededGenerator(seed: seed)
        wallSample = (wallTime, now)
    }

    /// Moves the clock forward; it never goes back.
    mutating func advance(to instant: Instant) { now = max(now, instant) }

    /// Records what the wall clock shows at `now`.
    mutating func setWallClock(_ time: WallTime) { wallSample = (time, now) }

    /// The wall time at an instant, extrapolated from the last sample.
    func wallTime(at instant: Instant) -> WallTime { wallSample.time + (instant - wallSample.at) }

    /// The bug that a test has switched on, if any.
    var mutation: GossipMutation? { configuration.mutation }
}
