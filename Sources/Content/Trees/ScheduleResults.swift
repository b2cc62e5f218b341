import Messaging
import Model
import Table

/// Limits the disk space used by unfetched results of schedules.
enum ScheduleResults {
    private struct Run {
        let id: TaskID
        let ended: WallTime
        var bytes: UInt64 = 0
    }

    /// The most runs marked as outdated in one step.
    private static let batchMax = 256

    /// Marks runs as outdated until the schedules' unfetched results fit in `limit` and at least
    /// `shortage` bytes are freed.
    ///
    /// It starts with the oldest runs of the schedules that use the most space. Each schedule keeps
    /// its newest run.
    static func bound(
        _ trees: [TreeRetention.Unfetched], toBytes limit: UInt64, shortage: UInt64 = 0,
        _ table: TaskTable
    ) -> [Action] {
        var runs: [TaskID: [TaskID: Run]] = [:]
        for tree in trees {
            guard let run = tree.use.owner.flatMap(table.record), let ended = run.closed,
                let schedule = run.spec.owningSchedule, table.awaitedTasks.contains(run.id)
            else { continue }
            runs[schedule, default: [:]][run.id, default: Run(id: run.id, ended: ended)].bytes +=
                tree.stored.diskBytes
        }
        var sizes = runs.mapValues { $0.values.reduce(0) { $0 + $1.bytes } }
        var excess = max(sizes.values.reduce(0, +).less(limit), shortage)
        var older = runs.mapValues {
            $0.values.sorted { ($0.ended, $0.id) < ($1.ended, $1.id) }.dropLast()
        }
        var actions: [Action] = []
        for _ in 0..<batchMax where excess > 0 {
            let largest = older.keys.filter { older[$0]?.isEmpty == false }
                .max { (sizes[$0] ?? 0, $0) < (sizes[$1] ?? 0, $1) }
            guard let largest, let run = older[largest]?.popFirst() else { break }
            sizes[largest]? -= run.bytes
            excess = excess.less(run.bytes)
            actions += [
                .markResults(ResultMarking(.outdated, of: run.id)),
                .warning(
                    about: run.id,
                    "its results are no longer kept, although nobody has fetched them: "
                        + (shortage > 0
                            ? "this node is short of room, and its schedule has newer runs"
                            : "the runs of schedules take more than half of this node's --files-max")
                ),
            ]
        }
        return actions
    }
}
