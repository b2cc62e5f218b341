import Model

extension StealPolicy {
    /// A policy that prefers the fullest node with room.
    package static func binPacking(_ tuning: StealTuning = .standard) -> StealPolicy {
        StealPolicy("binPacking", BinPackingWait(tuning: tuning))
    }
}

/// A wait that grows with the capacity left free, so that the fullest node with room asks first.
///
/// Whole nodes then stay free for large tasks, or can be switched off. Source: best fit; Johnson,
/// "Near-Optimal Bin Packing Algorithms" (1973).
struct BinPackingWait: StealRule {
    /// The wait's parameters; the rank delay is unused, since the fullest node may have any rank.
    var tuning: StealTuning

    var candidates: UInt32? { nil }
    var longestWait: Duration { tuning.longestWait }

    func wait(
        for offer: StealOffer, using generator: inout SeededGenerator
    ) -> Duration {
        tuning.wait(at: 1 - offer.load, lag: 0, using: &generator)
    }
}
