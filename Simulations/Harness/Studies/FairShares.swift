/// The dominant share that each user would be entitled to if the cluster were one machine and tasks
/// were divisible.
///
/// Priorities are served from highest to lowest. Within a priority, all users' dominant shares rise
/// together, in proportion to their weights. A user's share stops rising when their demand is met
/// or a resource that they need runs out.
///
/// Source: progressive filling, in Ghodsi et al., "Dominant Resource Fairness" (NSDI 2011).
struct FairShares {
    private let demands: [ResourceTotal]
    private var shares: [Double]
    private var free = ResourceTotal(cpu: 1, memory: 1)

    /// Shares that differ by less than this count as equal.
    private static let tolerance = 1e-9

    /// Computes fair shares for users whose `demands` are given as fractions of the cluster.
    init(of users: [StudyUser], demands: [ResourceTotal]) {
        self.demands = demands
        shares = users.map { _ in 0 }
        for priority in Set(users.map(\.priority)).sorted(by: >) {
            var rising = users.indices.filter { users[$0].priority == priority && canRise($0) }
            while !rising.isEmpty {
                raise(rising.map { ($0, users[$0].weight) })
                rising = rising.filter { canRise($0) }
            }
        }
    }

    /// A user's fair dominant share.
    subscript(user: Int) -> Double { shares[user] }

    /// Whether a user asks for more than the fair share.
    func isBacklogged(_ user: Int) -> Bool {
        demands[user].dominant - shares[user] > FairShares.tolerance
    }

    private func canRise(_ user: Int) -> Bool {
        isBacklogged(user) && (demands[user].cpu == 0 || free.cpu > FairShares.tolerance)
            && (demands[user].memory == 0 || free.memory > FairShares.tolerance)
    }

    /// Raises the users' shares until one user's demand is met or a resource runs out.
    private mutating func raise(_ rising: [(user: Int, weight: Double)]) {
        var rate = ResourceTotal()
        var step = Double.infinity
        for (user, weight) in rising {
            let demand = demands[user]
            rate.cpu += weight * demand.cpu / demand.dominant
            rate.memory += weight * demand.memory / demand.dominant
            step = min(step, (demand.dominant - shares[user]) / weight)
        }
        if rate.cpu > 0 { step = min(step, free.cpu / rate.cpu) }
        if rate.memory > 0 { step = min(step, free.memory / rate.memory) }
        for (user, weight) in rising { shares[user] += step * weight }
        free.cpu -= step * rate.cpu
        free.memory -= step * rate.memory
    }
}
