import Model

extension StealPolicy {
    /// The fullest node that has room comes first.
    package static func binPacking(_ tuning: StealTuning = .standard) -> StealPolicy {
        StealPolicy("binPacking", BinPackingWait(tuning: tuning))
    }
}

/// A wait that grows with what would be left free: the fullest node that has room comes first, so
/// that whole nodes stay free for large tasks, or can be switched off.
///
/// Source: best fit; Johnson, "Near-Optimal Bin Packing Algorithms" (1973).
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
