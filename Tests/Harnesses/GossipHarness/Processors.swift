import Model

/// Simulates the CPU time and event queues of the machines in a `VirtualNetwork`.
///
/// Like an event loop, a machine handles one event at a time, and runs due timers before the next
/// packet. Machines that share cores take turns.
struct Processors {
    struct Costs {
        var datagram: Duration
        var frame: Duration
        /// The extra CPU time for each 1,000 bytes of a received frame.
        var kilobyte = Duration.zero
        /// The extra CPU time, on both machines, for the first frame between them.
        var handshake = Duration.zero
        /// The extra CPU time for a change in a member's state, which the daemon logs, stores and
        /// forwards.
        var memberChange = Duration.zero
    }

    private struct Queue {
        var packets: [VirtualNetwork.Event] = []
        var datagramCount = 0
        var isTimerDue = false
        /// Whether the machine has a core, or waits for one.
        var isActive = false
        /// Extra CPU time that is added to the cost of the machine's next event.
        var debt = Duration.zero
    }

    /// How many datagrams a socket holds; Linux's default buffer has room for about as many.
    static let datagramsMax = 256

    let costs: Costs
    private var idleCores: Int
    private var queues: [Queue]
    /// The machines that wait for a core.
    private var runnable: [Int] = []
    private var connections: Set<[Int]> = []
    /// The CPU time of all machines together.
    private(set) var used = Duration.zero
    /// How many datagrams were dropped because the socket's buffer was full.
    private(set) var overflows = 0

    init(machines: Int, cores: Int, costs: Costs) {
        self.costs = costs
        idleCores = cores
        queues = Array(repeating: Queue(), count: machines)
    }

    /// Queues an event, or drops a datagram for which there is no room.
    mutating func add(_ event: VirtualNetwork.Event, for machine: Int) {
        switch event {
        case .packet(_, _, .datagram):
            guard queues[machine].datagramCount < Processors.datagramsMax else {
                return overflows += 1
            }
            queues[machine].datagramCount += 1
            queues[machine].packets.append(event)
        case .packet(_, let sender, .stream):
            if connections.insert([min(sender, machine), max(sender, machine)]).inserted {
                for end in [sender, machine] { charge(costs.handshake, to: end) }
            }
            queues[machine].packets.append(event)
        case .wake, .handled:
            queues[machine].isTimerDue = true
        }
        guard !queues[machine].isActive else { return }
        queues[machine].isActive = true
        runnable.append(machine)
    }

    mutating func charge(_ cost: Duration, to machine: Int) { queues[machine].debt += cost }

    /// Gives an idle core to the longest-waiting machine; returns the machine, its next event and
    /// that event's CPU cost.
    mutating func begin() -> (machine: Int, event: VirtualNetwork.Event, cost: Duration)? {
        guard idleCores > 0, !runnable.isEmpty else { return nil }
        idleCores -= 1
        let machine = runnable.removeFirst()
        let event = queues[machine].isTimerDue ? .wake : queues[machine].packets.removeFirst()
        var cost = queues[machine].debt
        queues[machine].debt = .zero
        switch event {
        case .packet(_, _, .datagram):
            queues[machine].datagramCount -= 1
            cost += costs.datagram
        case .packet(let bytes, _, .stream):
            cost += costs.frame + costs.kilobyte * (bytes.count / 1_000)
        case .wake, .handled:
            queues[machine].isTimerDue = false
        }
        used += cost
        return (machine, event, cost)
    }

    /// Frees the core of a machine that has handled its event.
    mutating func end(_ machine: Int) {
        idleCores += 1
        queues[machine].isActive = queues[machine].isTimerDue || !queues[machine].packets.isEmpty
        if queues[machine].isActive { runnable.append(machine) }
    }
}
