import Model
import Table

extension AttemptReport {
    /// This rank's outcome if other ranks determined it; `nil` if its own exit status does.
    func endingByRanks(_ exit: ExitStatus?) -> Ending? {
        switch (allocation.endCause, allocation.claim.rank?.verdict) {
        case (.forfeited, _), (.canceled, _), (.handedBack, _), (.drained, _), (.withdrawn, _): nil
        case (_, .abandoned(let reason, let backoff)): neverRan(reason: reason, backoff: backoff)
        case (_, .failed(let exit, let reason, _)): failed(exit, reason: reason)
        case (.abandoned, _): neverRan(reason: AttemptReason.ranksAbandoned, backoff: .zero)
        case (_, .lost(let reason)): ended(.loss, as: .lost, exit: nil, reason: reason)
        case (.orphaned, _) where allocation.phase != .creating:
            ended(.loss, as: .lost, exit: nil, reason: AttemptReason.rankOrphaned)
        case (.orphaned, nil), (.ranksEnded, nil):
            close(
                .canceled, exit: allocation.started == nil ? nil : exit,
                reason: allocation.phase == .creating
                    ? AttemptFact.rankUnstarted.rawValue : stopReason)
        default: nil
        }
    }

    /// The reason reported for a stopped rank.
    ///
    /// It mentions whether the rank was paused, since a pause may have made the other ranks fail.
    private var stopReason: String {
        guard allocation.wasDisturbed(by: endTime) else { return AttemptReason.rankStopped }
        return "\(AttemptReason.rankStopped); \(AttemptFact.rankPaused.rawValue)"
    }
}

extension AttemptRow {
    /// Whether the attempt ended before this rank's program could start.
    ///
    /// A missing start time does not prove that: a daemon may die before it reports the start.
    var isUnstartedRank: Bool { AttemptFact.rankUnstarted.isSaid(by: reason.text) }
}
