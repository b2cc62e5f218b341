import Foundation
import Glibc
import Model

/// What has become of a launcher's workers, kept on disk for those who judge the checkpoint folder.
///
/// Times are milliseconds since 1970.
struct WorkerRecord: Codable, Equatable {
    /// A time in which workers died, perhaps in the middle of a save.
    private struct Loss: Codable, Equatable {
        /// When all were last seen alive.
        var start: Int64
        /// From when a change to the folder is a new save.
        var end: Int64
        /// Whether the program has gone on to other work, and so accepts what the launcher left.
        var isAccepted = false
    }

    /// How long a launcher may take to kill the other workers; torchrun gives them 30 s.
    static let lingerTimeMax: Duration = .seconds(40)
    /// How many losses are kept apart; older ones are merged.
    static let lossesMax = 16

    /// Those that were alive at the last look.
    private(set) var workers: Set<pid_t> = []
    /// Their launchers, or those of the last workers.
    private(set) var launchers: Set<pid_t> = []
    /// Before this time there was no launcher.
    private var since: Int64
    private var losses: [Loss] = []
    /// Whether workers are stopped, and the program's exit code will not tell how they ended.
    var isExitCodeBlind = false
    private var success: Int64?

    init(since: WallTime) { self.since = since.milliseconds }

    /// Reads the record; `nil` if the container was never seen with a launcher.
    init?(of folder: CheckpointFolder) {
        guard let bytes = Files.read(Self.path(folder)) else { return nil }
        // One that cannot be read vouches for nothing.
        self =
            (try? JSONDecoder().decode(WorkerRecord.self, from: Data(bytes)))
            ?? WorkerRecord(since: WallTime(milliseconds: 0))
    }

    func write(to folder: CheckpointFolder) {
        try? Files.replace(Self.path(folder), with: JSONEncoder().encode(self))
    }

    private static func path(_ folder: CheckpointFolder) -> String { "\(folder.records)/workers" }

    // MARK: Events

    /// These workers are alive; any other that is known has died since `lastLook`.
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

    /// The program has gone on from the known launchers: to these, or to something else.
    mutating func replaceLaunchers(with others: Set<pid_t>) {
        for index in losses.indices { losses[index].isAccepted = true }
        launchers = others
    }

    /// All workers have answered the stop by exiting with 0.
    mutating func succeed(at now: WallTime) {
        (success, isExitCodeBlind) = (now.milliseconds, false)
    }

    // MARK: Queries

    /// Whether workers that exited with 0 vouch for a folder that last changed then.
    func vouches(forChangeAt time: WallTime) -> Bool {
        success.map { time.milliseconds <= $0 } ?? false
    }

    /// The first moment at which a worker may have died, unless a change at `time` is a later save.
    func firstLoss(affecting time: WallTime, includingAccepted: Bool = true) -> WallTime? {
        losses.first { time.milliseconds < $0.end && (includingAccepted || !$0.isAccepted) }
            .map { WallTime(milliseconds: $0.start) }
    }

    /// For an ended container whose last workers' end nobody saw: the earliest that it may have been.
    var unseenLoss: WallTime? {
        losses.isEmpty || !workers.isEmpty ? WallTime(milliseconds: since) : nil
    }
}
