import Content
import Model
import Table

/// Detects that no chunk of an array can start, because the array's image or inputs are gone.
///
/// All chunks need the same data. So once one chunk has timed out waiting for the data, this node
/// fails each further chunk as soon as it claims it, and the array quickly reaches `failuresMax`.
struct StartFailures: Sendable {
    /// How long to remember that an array's chunks can't start; longer than any chunk's backoff.
    private static let validity = RestartBackoff.delayMax * 3

    /// How long a chunk waits for an image or inputs that no node can get.
    private let wait: Duration
    /// When a chunk was last seen to have started, on any node.
    private var lastStart: Instant?
    /// Since when the array's chunks have been failing to get their image; reset when any chunk
    /// starts.
    ///
    /// Adding up the backoffs instead could overstate the wait, since a node with a stale table
    /// backs off less.
    private var imageLackedSince: Instant?
    private var finding: (reason: OutcomeReason, until: Instant)?

    init(wait: Duration) {
        self.wait = wait
    }

    /// Checks a changed chunk record for a start, or for a failure to start.
    ///
    /// Only this node's own failed attempts count, since only they are known to be recent.
    mutating func observe(_ row: TaskRecord, node: NodeID, at now: Instant) {
        guard let attempt = row.latestAttempt else { return }
        if attempt.started != nil {
            return (lastStart, imageLackedSince, finding) = (now, nil, nil)
        }
        if imageLackedSince == nil, MissingImage.wait(of: row, failures: [:]) != nil {
            imageLackedSince = now
        }
        guard attempt.node == node, row.outcome == nil,
            lastStart.map({ now - $0 >= wait }) ?? true,
            let reason = finalObstacle(to: row, at: now)
        else { return }
        finding = (OutcomeReason(reason), now + Self.validity)
    }

    /// The outcome with which to fail a chunk claimed now; `nil` if it may be able to start.
    func outcome(at now: Instant) -> TaskOutcome? {
        guard let finding, now < finding.until else { return nil }
        return TaskOutcome(kind: .failed, exit: ExitStatus(code: 125), reason: finding.reason)
    }

    /// A message about the image or inputs that a chunk's newest attempt lacked; `nil` if it lacked
    /// neither, or should keep waiting.
    private func finalObstacle(to row: TaskRecord, at now: Instant) -> String? {
        let waited = min(now - (imageLackedSince ?? now), MissingImage.backoffs(of: row))
        return switch row.latestAttempt?.phase {
        case .failed: MissingInputs.obstacle(to: row)?.text
        case .lost where waited >= wait: MissingImage.obstacle(to: row, failures: [:])
        default: nil
        }
    }
}
