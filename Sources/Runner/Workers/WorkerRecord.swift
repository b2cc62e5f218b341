import Foundation
import Glibc
import Model

/// The persisted history of a launcher's workers, used to decide if a checkpoint is complete.
///
/// Times are milliseconds since 1970.
struct WorkerRecord: Codable, Equatable {
    /// An interval in which workers died, perhaps while saving a checkpoint.
    private struct Loss: Codable, Equatable {
        /// When all workers were last seen alive.
        var start: Int64
        /// Changes to the checkpoint folder from this time on count as a new save.
        var end: Int64
        /// Whether the program ran on after its launcher exited, so its files are presumed good.
        var isAccepted = false
    }

    /// How long a launcher may take to kill the other workers; torchrun gives them 30 s.
    static let lingerTimeMax: Duration = .seconds(40)
    /// The most separate `Loss` intervals; older ones are merged.
    static let lossesMax = 16

    /// The workers that were alive at the last poll.
    private(set) var workers: Set<pid_t> = []
    /// The launchers of the current or most recent workers.
    private(set) var launchers: Set<pid_t> = []
    /// The earliest time at which a launcher may have existed.
    private var since: Int64
    private var losses: [Loss] = []
    /// Whether the program's exit code will not show how the workers ended after the stop signal.
    var isExitCodeBlind = false
    private var success: Int64?

    init(since: WallTime) { self.since = since.milliseconds }

    /// Reads the record; `nil` if the container was never seen with a launcher.
    init?(of folder: CheckpointFolder) {
        guard let bytes = Files.read(Self.path(folder)) else { return nil }
        // Treat an unreadable record as if workers may have died at any time.
        self =
            (try? JSONDecoder().decode(WorkerRecord.self, from: Data(bytes)))
            ?? WorkerRecord(since: WallTime(milliseconds: 0))
    }

    func write(to folder: CheckpointFolder) {
        try? Files.replace(Self.path(folder), with: JSONEncoder().encode(self))
    }

    private static func path(_ folder: CheckpointFolder) -> String { "\(folder.records)/workers" }

    // MARK: Events

    /// Records the living workers; any other known worker has died since `lastLook`.
    mutating func see(_ living: Set<pid_t>, lastLook: WallTime, at now: WallTime) {
        if !workers.isSubset(of: living) {
            let end = (now + Self.lingerTimeMax).milliseconds
            if let last = losses.last, last.end > now.milliseconds, !last.isAccepted {
                losses[losses.count - 1].end = end
            } else {
                losses.append(Loss(start: lastLook.milliseconds, end: end))
            }
        }
        if !living.isSubset(of: workers) {
            for index in losses.indices {
                losses[index].end = min(losses[index].end, now.milliseconds)
            }
        }
        if losses.count > Self.lossesMax {
            let oldest = losses.removeFirst()
            losses[0].start = oldest.start
        }
        workers = living
    }

    /// Records that the program outlived its launchers (such as mpirun); `others` are the launchers
    /// that have started since.
    mutating func replaceLaunchers(with others: Set<pid_t>) {
        for index in losses.indices { losses[index].isAccepted = true }
        launchers = others
    }

    /// Records that all workers exited with 0 after the stop signal.
    mutating func succeed(at now: WallTime) {
        (success, isExitCodeBlind) = (now.milliseconds, false)
    }

    // MARK: Queries

    /// Whether all workers exited with 0 at or after `time`, the checkpoint folder's last change.
    func vouches(forChangeAt time: WallTime) -> Bool {
        success.map { time.milliseconds <= $0 } ?? false
    }

    /// The earliest time at which a worker may have died, among the deaths that could affect a
    /// checkpoint saved at `time`.
    func firstLoss(affecting time: WallTime, includingAccepted: Bool = true) -> WallTime? {
        losses.first { time.milliseconds < $0.end && (includingAccepted || !$0.isAccepted) }
            .map { WallTime(milliseconds: $0.start) }
    }

    /// The earliest time that workers may have died, if their end was not observed.
    var unseenLoss: WallTime? {
        losses.isEmpty || !workers.isEmpty ? WallTime(milliseconds: since) : nil
    }
}
