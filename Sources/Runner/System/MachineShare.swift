import Glibc
import Model
import OperatingSystem

/// How much of the machine this process was given: by its affinity, its cgroups, and a Slurm allocation.
package struct MachineShare: Sendable {
    /// How many cores the process may use.
    package let cores: Double
    /// The process's memory limit in bytes; `nil` without a limit.
    package let memoryBytes: UInt64?

    /// Reads the resource limits that apply to this process.
    package init(environment: [String: String]) {
        let (cgroups, groups) = (Cgroups(), Self.groups())
        func limits(_ controller: String, _ read: (String) -> UInt64?) -> [UInt64] {
            let names = Files.components(groups[cgroups.isUnified ? "" : controller] ?? "")
            return (0...names.count).compactMap { read(Files.path(names.prefix($0))) }
        }
        // By default Slurm does not enforce a job's allocation, so read its variables.
        func slurm(_ name: String) -> UInt64? {
            environment["SLURM_\(name)"].flatMap { UInt32($0) }.flatMap {
                $0 > 0 ? UInt64($0) : nil
            }
        }
        let online = max(1, sysconf(Int32(_SC_NPROCESSORS_ONLN)))
        let whole = [UInt64(online), UInt64(Self.processors.count), slurm("CPUS_ON_NODE") ?? 0]
            .filter { $0 > 0 }
        cores =
            Double((whole.map { $0 * 1_000 } + limits("cpu", cgroups.cpuLimit)).min() ?? 1_000)
            / 1_000
        let mebibytes =
            slurm("MEM_PER_NODE") ?? slurm("MEM_PER_CPU").map { $0 * (slurm("CPUS_ON_NODE") ?? 1) }
        memoryBytes = (limits("memory", cgroups.memoryLimit) + (mebibytes.map { [$0 << 20] } ?? []))
            .min()
    }

    /// The CPUs in this process's affinity mask.
    package static var processors: Set<Int> {
        let line = Files.text("/proc/self/status")?.split(separator: "\n").first {
            $0.hasPrefix("Cpus_allowed_list:")
        }
        let ranges = (line?.split(separator: "\t").last ?? "").split(separator: ",").map {
            $0.split(separator: "-").compactMap { Int($0) }
        }
        return Set(ranges.flatMap { stride(from: $0.first ?? 0, through: $0.last ?? -1, by: 1) })
    }

    /// This process's cgroup for each v1 controller; the key "" has its v2 cgroup.
    static func groups() -> [String: String] {
        (Files.text("/proc/self/cgroup") ?? "").split(separator: "\n").reduce(into: [:]) {
            groups, line in
            let fields = line.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false)
            guard fields.count == 3 else { return }
            for name in fields[1].split(separator: ",", omittingEmptySubsequences: false) {
                groups[String(name)] = String(fields[2])
            }
        }
    }
}
