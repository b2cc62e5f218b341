/// The event counters of a simulation run.
package struct Counts: Sendable {
    /// Events that the simulator handled.
    package var events = 0
    /// Events that nodes handled.
    package var nodeEvents = 0
    /// The most rows of the task table that one event has visited.
    package var visitsMax = 0
    /// Datagrams that were sent.
    package var datagrams = 0
    /// Stream frames that were sent.
    package var frames = 0
    /// Bytes that were sent.
    package var bytes = 0
    /// The size of the trees and images that were fetched.
    package var fetchedBytes: UInt64 = 0
    /// Requests to the lock for claims.
    package var claimRequests = 0
    /// Claims requested from the lock; one request may hold several.
    package var claims = 0
    /// Claims that were granted.
    package var grants = 0
    /// Claims that were not granted.
    package var denials = 0
    /// The highest steal factor under which a node has asked for a claim.
    package var stealFactorMax = 1
    /// Committed entries of the lock's log that were compared between nodes.
    package var entries = 0
    /// Submission acknowledgements whose copy count was checked against the disks.
    package var acknowledgements = 0
    /// Second copies of images that were checked against the disks.
    package var imageCopies = 0
    /// Nodes that have left when they were asked to.
    package var departures = 0
    /// Drains that finished.
    package var drains = 0
    /// Running tasks that a drain's deadline stopped.
    package var drainMoves = 0
    /// How often a claim request was checked against a submitter's limit.
    package var limitedClaims = 0
    /// Containers that were created.
    package var creates = 0
    /// Devices that were assigned to containers.
    package var deviceAssignments = 0
    /// Parts that were put on a GPU beside others.
    package var sharedParts = 0
    /// Warnings to tasks that a part was exceeded.
    package var partWarnings = 0
    /// Changes of a running daemon's devices.
    package var deviceChanges = 0
    /// Programs that were started.
    package var starts = 0
    /// How many readings of peers' resource usage were checked.
    package var useReadings = 0
    /// How many samples of peers' resource usage histories were checked.
    package var useSamples = 0
    /// Programs that a node has measured as idle.
    package var idleMeasurements = 0
    /// Daemons that were started with another version.
    package var upgrades = 0
    /// Packets from upgraded nodes to nodes that are two releases behind.
    package var packetsToOlderNodes = 0
    /// Leases that ended before they were renewed.
    package var lapses = 0
    /// Runs in which a minority stayed down while the rest had to make progress.
    package var minorities = 0
    /// Daemons that stopped because another daemon ran with the same node key.
    package var clonesStopped = 0
    /// Injected faults, by kind.
    package var incidents: [FaultKind: Int] = [:]
    /// What happened with files, by kind.
    package var files: [FileActivity: Int] = [:]
    /// What happened with arrays and dependencies, by kind.
    package var arrays: [ArrayActivity: Int] = [:]
    /// What has happened in sequences.
    package var sequences: [SequenceActivity: Int] = [:]
    /// What happened with kept room and preemption, by kind.
    package var sharing: [SharingActivity: Int] = [:]
    /// What happened to tasks on several nodes, by kind.
    package var ranks: [RankActivity: Int] = [:]
    /// What happened to tasks that pause, by kind.
    package var pauses: [PauseActivity: Int] = [:]
    /// The kinds of `MemberActivity` event that occurred, such as the cancel of an array member.
    package var members: Set<MemberActivity> = []
    /// What happened with clocks, start times and schedules, by kind.
    package var time: [TimeActivity: Int] = [:]
    /// What happened with updates and messages, by kind.
    package var updates: [UpdateActivity: Int] = [:]
}
