import Model

extension StealPolicy {
    /// A random, exponentially distributed wait.
    package static func memoryless(mean: Duration = .milliseconds(20)) -> StealPolicy {
        StealPolicy("memoryless", MemorylessWait(mean: mean))
    }
}

/// An exponentially distributed wait that ignores load, so that contention is easy to compute.
///
/// With n contenders, mean D and claim latency L, 1 + (n − 1)(1 − e^(−L/D)) of them ask the lock:
/// about twice as many as with uniform waits of the same mean.
struct MemorylessWait: StealRule {
    /// The mean wait; 0…1 s.
    var mean: Duration

    var candidates: UInt32? { nil }
    /// 37 times the mean, the largest exponential sample that 53 random bits can give.
    var longestWait: Duration { mean * 37 }

    /// Draws the wait by inverse transform sampling.
    func wait(
        for offer: StealOffer, using generator: inout SeededGenerator
    ) -> Duration {
        mean * MemorylessWait.exponential(generator.fraction())
    }

    /// Computes −ln(1 − u) from the binary exponent, and an artanh series for the significand.
    private static func exponential(_ uniform: Double) -> Double {
        let rest = 1 - uniform
        let ratio = (rest.significand - 1) / (rest.significand + 1)
        var term = ratio
        var sum = 0.0
        for power in stride(from: 1.0, to: 40, by: 2) {
            sum += term / power
            term *= ratio * ratio
        }
        return -(2 * sum + Double(rest.exponent) * 0.693_147_180_559_945_3)
    }
}
