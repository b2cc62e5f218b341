package import Model

/// Spreads one rumour among sites (nodes) that stop pushing it once their peers already know it.
///
/// In each cycle, every active site pushes the rumour to one random site, which replies whether the
/// rumour was new to it. A newly informed site is active from the next cycle on.
///
/// Source: Demers et al., "Epidemic Algorithms for Replicated Database Maintenance" (PODC 1987)
/// §1.4: push, feedback, counter. To match their table 1, a site stops after k needless pushes in a
/// row. Stopping after k in total would leave 4.7% of the sites uninformed instead of 3.7%, for k =
/// 2.
package struct RumourMongering: Sendable {
    /// How many sites there are.
    package var siteCount: Int
    /// A node stops spreading a rumour after this many consecutive pushes to nodes that already
    /// know it (k ≥ 1).
    package var patience: Int
    /// Whether a site that pushes the rumour learns if its peer already knew it; without this
    /// feedback, every push counts as needless.
    package var hasFeedback = true

    /// The result of spreading one rumour.
    package struct Outcome: Sendable {
        /// The share of sites that the rumour never reached.
        package var residue: Double
        /// The number of pushes per site.
        package var traffic: Double
    }

    /// Makes a rumour-spreading model.
    package init(siteCount: Int, patience: Int) {
        self.siteCount = siteCount
        self.patience = patience
    }

    /// Spreads one rumour until all sites have stopped.
    package func run(using random: inout SeededGenerator) -> Outcome {
        // The cycle in which each site got the rumour; 0 for the origin.
        var heard = [Int](repeating: .max, count: siteCount)
        var needless = [Int](repeating: 0, count: siteCount)
        heard[0] = 0
        var tellers = [0]
        var cycle = 0
        var tellings = 0
        while !tellers.isEmpty {
            cycle += 1
            var next: [Int] = []
            for teller in tellers {
                var other = random.index(below: siteCount - 1)
                if other >= teller { other += 1 }
                tellings += 1
                if heard[other] == .max {
                    heard[other] = cycle
                    next.append(other)
                }
                let wasNeeded = heard[other] == cycle && hasFeedback
                needless[teller] = wasNeeded ? 0 : needless[teller] + 1
                if needless[teller] < patience { next.append(teller) }
            }
            tellers = next
        }
        let missed = heard.count { $0 == .max }
        return Outcome(
            residue: Double(missed) / Double(siteCount),
            traffic: Double(tellings) / Double(siteCount))
    }
}
