import Foundation
import Glibc
import Model
import Synchronization

/// Picks the task to kill when the memory of tasks without `--memory` runs out.
///
/// The kernel would pick the largest process, of any task, and would overlook files in a tmpfs. The
/// kernel's limit is set a little higher, as a fallback if the daemon is down or too slow.
///
/// `oom_kill_disable` and `memory.high` would hold tasks still for as long as the daemon is down.
final class MemoryWatch: Sendable {
    /// The container to kill.
    struct Victim: Equatable {
        var id: ContainerID
        var cause: EndCause
        var usedBytes: UInt64
        /// Whether it is enough to kill the chunk's running array member, not the container.
        var isMemberOnly = false
    }

    private struct Known {
        /// The bytes used by tasks with `--memory` when this task was first seen.
        var namedUseAtStart: UInt64
        /// The bytes used by the other tasks without `--memory` when this task was first seen.
        var othersAtStart: UInt64
        /// The time at which an array member was killed, and the PIDs in its chunk at that time;
        /// reset to `nil` once that array member has exited.
        var memberEnded: (time: ContinuousClock.Instant, processes: Set<pid_t>)?
    }

    /// How long a killed array member may take to release its memory.
    private static let memberEndTimeMax: Duration = .seconds(2)

    /// The minimum check interval per task, which keeps the CPU cost of measuring low.
    private static let intervalPerTaskMin: Duration = .milliseconds(1)

    private let pool: TaskPool
    private let cgroups: Cgroups
    private let capacityBytes: UInt64
    /// The assumed maximum rate at which tasks allocate memory.
    private let bytesPerSecondMax =
        UInt64(min(max(ProcessInfo.processInfo.activeProcessorCount, 2), 8)) * (4 << 30)
    private let known = Mutex<[ContainerID: Known]>([:])

    init(_ pool: TaskPool, _ cgroups: Cgroups, capacityBytes: UInt64) {
        self.pool = pool
        self.cgroups = cgroups
        self.capacityBytes = capacityBytes
    }

    /// Checks the memory use of tasks without `--memory`; returns the task to kill, if any, and the
    /// delay until the next check.
    func check(_ tasks: [ContainerID: ContainerPaths]) -> (victim: Victim?, next: Duration) {
        let division = pool.rebalance()
        let left = division.sharedAllowance - min(division.sharedAllowance, division.sharedUse)
        let safe = Duration.lasting(
            left + pool.headroomBytes / 2, at: bytesPerSecondMax, atMost: .seconds(1))
        let next = max(safe, MemoryWatch.intervalPerTaskMin * tasks.count)
        return known.withLock { known in
            known = known.filter { tasks[$0.key] != nil }
            for (id, paths) in tasks where known[id] == nil {
                let own = cgroups.chargedMemory(of: paths.sharedGroup) ?? 0
                known[id] = Known(
                    namedUseAtStart: division.namedUse,
                    othersAtStart: division.sharedUse - min(division.sharedUse, own))
            }
            return (left == 0 ? victim(among: tasks, division, &known) : nil, next)
        }
    }

    /// Reports an OOM-killed task as displaced if other tasks' memory use caused the kill.
    func bystander(_ paths: ContainerPaths, beside others: [ContainerPaths]) -> Victim? {
        let rest = others.reduce(0) { $0 + (cgroups.workingMemory(of: $1.sharedGroup) ?? 0) }
        let atStart = known.withLock { $0[paths.id]?.othersAtStart } ?? rest
        let used = cgroups.chargedPeak(of: paths.sharedGroup) ?? MemoryPeak(of: paths).bytes
        // A task that has reached its submitter's limit was not killed for the others.
        let cap = cgroups.memoryLimit(of: paths.sharedGroup) ?? .max
        guard used > 0, used < cap - cap / 20,
            Self.isCrowdedOut(using: used, others: rest, atStart: atStart, capacity: capacityBytes)
        else { return nil }
        return Victim(id: paths.id, cause: .displaced, usedBytes: used)
    }

    private func victim(
        among tasks: [ContainerID: ContainerPaths], _ division: TaskPool.Division,
        _ known: inout [ContainerID: Known]
    ) -> Victim? {
        var uses: [(id: ContainerID, bytes: UInt64, isInProcesses: Bool)] = []
        for (id, paths) in tasks {
            if let ended = known[id]?.memberEnded {
                // The killed array member has exited once only `magpie-chunk` remains.
                if ended.processes.intersection(cgroups.processes(in: paths.sharedGroup)).count <= 1
                {
                    known[id]?.memberEnded = nil
                } else if .now - ended.time < MemoryWatch.memberEndTimeMax {
                    continue
                }
            }
            guard let parts = cgroups.memoryParts(of: paths.sharedGroup) else { continue }
            uses.append((id, parts.anonymous + parts.shared, parts.anonymous > parts.shared))
        }
        // The total excludes tasks that are already being killed.
        let total = uses.reduce(0) { $0 + $1.bytes }
        guard total > division.sharedAllowance,
            let largest = uses.max(by: { ($0.bytes, $0.id) < ($1.bytes, $1.id) }),
            let history = known[largest.id]
        else { return nil }
        let isCrowdedOut = MemoryWatch.isCrowdedOut(
            using: largest.bytes, others: total - largest.bytes, atStart: history.othersAtStart,
            capacity: capacityBytes)
        let cause =
            isCrowdedOut
            ? .displaced
            : MemoryWatch.cause(
                forUsing: largest.bytes, ofShared: total, named: division.namedUse,
                namedAtStart: history.namedUseAtStart, capacity: capacityBytes)
        var victim = Victim(id: largest.id, cause: cause, usedBytes: largest.bytes)
        victim.isMemberOnly =
            cause == .outOfMemory && largest.isInProcesses && history.memberEnded == nil
            && tasks[largest.id]?.memberCount != nil
        if victim.isMemberOnly, let group = tasks[largest.id]?.sharedGroup {
            known[largest.id]?.memberEnded = (.now, Set(cgroups.processes(in: group)))
        }
        return victim
    }

    /// Whether a task that used `used` bytes ran out of memory only because its node was
    /// overcommitted.
    ///
    /// The other tasks must use at least half as much, or have grown by `used / 8` since the task
    /// started. Without these thresholds, a runaway task would be retried whenever a small task on
    /// its node ends.
    static func isCrowdedOut(using used: UInt64, others: UInt64, atStart: UInt64, capacity: UInt64)
        -> Bool
    {
        used < capacity && (others >= used / 2 || others - min(others, atStart) >= used / 8)
    }

    /// Classifies the kill of the largest task without `--memory` as `.outOfMemory` or
    /// `.displaced`.
    ///
    /// The task counts as displaced if tasks with `--memory` crowded it out: it would fit without
    /// them, and they either use more than it does (`named > used`) or have grown by `used / 8`
    /// since it started. Sizes are in bytes.
    static func cause(
        forUsing used: UInt64, ofShared shared: UInt64, named: UInt64, namedAtStart: UInt64,
        capacity: UInt64
    ) -> EndCause {
        guard shared <= capacity else { return .outOfMemory }
        let growth = named - min(named, namedAtStart)
        let wasOvertaken = shared + namedAtStart <= capacity && growth >= used / 8
        return named > used || wasOvertaken ? .displaced : .outOfMemory
    }
}
