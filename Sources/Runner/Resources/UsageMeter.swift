import Foundation
import Glibc
import Model

/// Measures the running containers, and turns their CPU counters into rates.
final class UsageMeter: @unchecked Sendable {
    /// A container's counters at one moment.
    struct Reading {
        var cpuMicroseconds: UInt64 = 0
        /// The memory in use, without reclaimable cache.
        var memoryBytes: UInt64 = 0
    }

    private let lock = NSLock()
    private var previous: [ContainerID: (time: ContinuousClock.Instant, cpu: UInt64)] = [:]
    /// Held during a measurement of all containers, so that slow ones do not pile up.
    private let measuring = DispatchSemaphore(value: 1)

    /// The shortest window for measuring a usage rate, so that a program's start-up does not count
    /// as load.
    private static let windowMin: Duration = .seconds(1)

    /// Starts metering a new container from zero; adopted containers skip this.
    func begin(_ container: ContainerID, at now: ContinuousClock.Instant) {
        lock.withLock { previous[container] = (now, 0) }
    }

    /// Forgets a container.
    func end(_ container: ContainerID) { lock.withLock { previous[container] = nil } }

    /// What a container has used since its previous reading.
    func use(
        of container: ContainerID, _ reading: Reading, at now: ContinuousClock.Instant
    ) -> MeasuredUse {
        let cpu = reading.cpuMicroseconds
        let before = lock.withLock { previous.updateValue((now, cpu), forKey: container) }
        let millis = before.map { before in
            let window = max(now - before.time, UsageMeter.windowMin) / .milliseconds(1)
            return UInt32(clamping: (cpu - min(cpu, before.cpu)) / UInt64(window))
        }
        return MeasuredUse(
            container: container,
            resources: Resources(cpuMillis: millis ?? 0, memoryBytes: reading.memoryBytes))
    }

    /// Measures containers on `queue`, unless there are none or the last measurement still goes on.
    func measure(
        _ containers: [ContainerPaths], by cgroups: Cgroups, on queue: DispatchQueue,
        _ handler: @escaping @Sendable ([MeasuredUse]) -> Void
    ) {
        guard !containers.isEmpty, measuring.wait(timeout: .now()) == .success else { return }
        queue.async { [self] in
            let readings =
                containers.allSatisfy(cgroups.hold)
                ? containers.map { reading(of: $0.group, cgroups) } : readingsByProcess(containers)
            let uses = zip(containers, readings).map { use(of: $0.id, $1, at: .now) }
            measuring.signal()
            handler(uses)
        }
    }

    private func reading(of group: String, _ cgroups: Cgroups) -> Reading {
        Reading(
            cpuMicroseconds: cgroups.cpuMicroseconds(of: group) ?? 0,
            memoryBytes: cgroups.workingMemory(of: group) ?? 0)
    }

    /// Without cgroups: one pass over all processes, summed by PID namespace.
    private func readingsByProcess(_ containers: [ContainerPaths]) -> [Reading] {
        let namespaces = containers.map { $0.recordedSandbox?.namespace ?? 0 }
        var sums = Dictionary(namespaces.map { ($0, Reading()) }) { first, _ in first }
        let page = UInt64(sysconf(Int32(_SC_PAGESIZE)))
        for process in Files.names(in: "/proc").compactMap({ pid_t($0) }) {
            guard let namespace = Sandbox.namespace(of: process), var sum = sums[namespace],
                let usage = ProcessUsage(process)
            else { continue }
            // Source: proc_pid_statm(5); resident pages, then the file-backed ones among them.
            let pages = (Files.text("/proc/\(process)/statm") ?? "").split(separator: " ")
                .compactMap { UInt64($0) }
            sum.cpuMicroseconds &+= usage.cpuMicroseconds
            if pages.count > 2 { sum.memoryBytes &+= (pages[1] - min(pages[1], pages[2])) * page }
            sums[namespace] = sum
        }
        return namespaces.map { sums[$0] ?? Reading() }
    }
}
