import Gossip
import Model

/// Published predictions for SWIM with a given cluster size and configuration.
///
/// Sources: Das, Gupta, Motivala, "SWIM" (DSN 2002), §3.1 and §5; Dadgar, Phillips, Currey,
/// "Lifeguard" (2017), §IV.B; Demers et al. 1987 for epidemics by mean field.
struct SwimTheory {
    let count: Int
    let configuration: GossipConfiguration

    private var others: Double { Double(count - 1) }

    // MARK: Detection

    /// The chance that a given member is not probed within `periods`: each other member picks it
    /// with probability 1/(n − 1) per period.
    func unprobedShare(after periods: Int) -> Double {
        exponential(Double(periods) * others * logarithm(1 - 1 / others))
    }

    /// The mean number of periods until a failed member is first probed, including the period of
    /// the failure: e/(e − 1) for many members.
    var periodsToProbe: Double { 1 / (1 - unprobedShare(after: 1)) }

    /// The mean seconds until a member is first probed, if probes occur at random times.
    var secondsToProbe: Double { configuration.probeInterval.seconds }

    /// The suspicion timeout in seconds when other members confirm the suspicion.
    var secondsOfSuspicion: Double {
        let decades = logarithm(Double(count)) / logarithm(10)
        return configuration.probeInterval.seconds * configuration.suspicionFactor
            * max(1, decades)
    }

    /// The seconds from a member's failure until another member first declares it dead.
    ///
    /// This is the sum of the wait for a probe, the probe's timeout, and the suspicion time.
    var secondsToFirstDeath: Double {
        secondsToProbe + configuration.probeInterval.seconds + secondsOfSuspicion
    }

    // MARK: Load

    /// Packets per node and period: a probe and its answer.
    var packetsPerPeriod: Double { 2 }

    /// The expected packets per probe period at the busiest node, namely the node that happens to
    /// be probed most often.
    func packetsOfBusiest(periods: Int) -> Double {
        1 + largestOfPoisson(mean: Double(periods)) / Double(periods)
    }

    /// The mean of the largest of `count` independent Poisson numbers.
    private func largestOfPoisson(mean: Double) -> Double {
        var term = exponential(-mean)
        var sum = term
        var expected = 0.0
        for number in 0..<Int(mean * 4 + 60) {
            let below = sum >= 1 ? 1 : exponential(Double(count) * logarithm(max(sum, 1e-300)))
            expected += 1 - below
            term *= mean / Double(number + 1)
            sum += term
        }
        return expected
    }

    // MARK: False suspicions

    /// The chance that a probe of a healthy member fails at a packet loss rate: every direct ping,
    /// the stream ping and every indirect probe must fail.
    func failureShare(loss: Double) -> Double {
        let arrives = 1 - loss
        let direct = arrives * arrives
        let indirect = direct * direct
        var share = 1 - direct
        for _ in 0..<configuration.pingsPerProbe { share *= 1 - direct }
        for _ in 0..<configuration.indirectCount { share *= 1 - indirect }
        return share
    }

    // MARK: Spreading

    /// Seconds until a rumour reaches all members, if its origin first sends it directly to
    /// `toldCount` of them.
    ///
    /// This is a mean-field model: the chance that a message reaches an uninformed member equals
    /// the share of uninformed members. An informed member sends the rumour to `rumourFanout`
    /// members almost at once, repeats that each interval, and piggybacks it on probes and acks.
    func secondsToAll(toldInPerson toldCount: Int = 0) -> Double {
        let step = 0.001
        let eager = configuration.rumourInterval.seconds / 8
        let interval = configuration.rumourInterval.seconds
        let fanout = Double(configuration.rumourFanout)
        let onProbes = 2 / configuration.probeInterval.seconds * step
        let steps = Int(20 / step)
        // The number of rumour messages due at each step, starting from one informed member.
        var due = [Double](repeating: 0, count: steps + Int((eager + 8 * interval) / step) + 2)
        func schedule(_ informed: Double, at now: Int) {
            for round in 0..<6 {
                due[now + Int((eager + Double(round) * interval) / step)] += informed * fanout
            }
        }
        let toldAtOnce = min(Double(toldCount), others)
        var left = others - toldAtOnce
        var waited = 0.0
        schedule(1 + toldAtOnce, at: 0)
        for now in 0..<steps {
            let told = due[now] + (Double(count) - left) * onProbes
            let next = left * exponential(-told / others)
            schedule(left - next, at: now)
            left = next
            // The chance that some member is still uninformed.
            waited += (1 - exponential(-left)) * step
            if left < 1e-4 { break }
        }
        return waited
    }
}
