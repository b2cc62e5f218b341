import Model

/// The resources that each user's tasks hold.
///
/// The reference schedulers keep their own accounts, so that a bug in the production core's
/// accounting does not affect the baseline.
struct UserUsage: Sendable {
    private var held: [ResourceTotal]
    private let capacity: ResourceTotal

    init(userCount: Int, capacities: [Resources]) {
        held = Array(repeating: ResourceTotal(), count: userCount)
        capacity = ResourceTotal(capacities)
    }

    /// Adds `count` tasks of size `demand` to a user's usage; a negative `count` removes tasks that
    /// have ended.
    mutating func add(_ count: Int, of demand: Resources, to user: Int) {
        held[user].add(demand, times: Double(count))
    }

    /// The largest fraction of any cluster resource that a user's tasks hold.
    func dominantShare(of user: Int) -> Double { held[user].shares(of: capacity).dominant }
}

/// CPU and memory summed over many tasks or nodes; such sums could overflow `Resources`.
struct ResourceTotal: Sendable {
    var cpu = 0.0
    var memory = 0.0

    /// The larger of `cpu` and `memory`; meaningful for shares.
    var dominant: Double { max(cpu, memory) }

    mutating func add(_ amount: Resources, times factor: Double = 1) {
        cpu += Double(amount.cpuMillis) * factor
        memory += Double(amount.memoryBytes) * factor
    }

    /// CPU and memory as fractions of their amounts in `whole`.
    func shares(of whole: ResourceTotal) -> ResourceTotal {
        ResourceTotal(cpu: cpu / max(1, whole.cpu), memory: memory / max(1, whole.memory))
    }
}

extension ResourceTotal {
    /// The sum of the amounts.
    init(_ amounts: [Resources]) {
        for amount in amounts { add(amount) }
    }
}
