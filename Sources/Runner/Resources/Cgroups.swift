import Glibc
import Model

/// The control groups of this machine: pure v2, or v1 with or without v2 beside it.
///
/// A rootless node without a `DelegatedGroup` creates no cgroups, and so enforces no limits.
struct Cgroups: Sendable {
    /// Whether this node can create cgroups for containers.
    let isUsable: Bool
    /// Whether the machine uses only cgroup v2.
    let isUnified: Bool
    /// A hybrid host's v2 hierarchy, if it has controllers and so must be hidden from crun.
    let hidden: String?
    /// Whether cgroup swap accounting is enabled.
    let countsSwap: Bool
    /// The roots of the hierarchies in which containers get groups.
    private let hierarchies: [String]

    static let root = "/sys/fs/cgroup"

    init(isUsable: Bool = true) {
        self.isUsable = isUsable
        isUnified = Files.exists("\(Cgroups.root)/cgroup.controllers")
        let unified = "\(Cgroups.root)/unified"
        let controllers = Files.text("\(unified)/cgroup.controllers") ?? ""
        hidden = isUnified || controllers.isEmpty ? nil : unified
        countsSwap =
            isUnified || Files.exists("\(Cgroups.root)/memory/memory.memsw.limit_in_bytes")
        let mounted =
            isUnified
            ? [Cgroups.root]
            : Files.names(in: Cgroups.root).map { "\(Cgroups.root)/\($0)" }.filter(
                Files.isDirectory)
        hierarchies = isUsable ? mounted : []
    }

    /// Whether this machine swaps at all.
    var isSwapping: Bool { (Files.text("/proc/swaps") ?? "").split(separator: "\n").count > 1 }

    /// A group's file, in the v1 hierarchy of `controller` or the unified one.
    func file(_ group: String, _ controller: String, v1: String, v2: String) -> String {
        isUnified ? "\(Cgroups.root)\(group)/\(v2)" : "\(Cgroups.root)/\(controller)\(group)/\(v1)"
    }

    func text(_ group: String, _ controller: String, v1: String, v2: String) -> String? {
        Files.text(file(group, controller, v1: v1, v2: v2))
    }

    func number(_ group: String, _ controller: String, v1: String, v2: String) -> UInt64? {
        Files.number(file(group, controller, v1: v1, v2: v2))
    }

    // MARK: Limits as the kernel enforces them

    /// The memory limit that the kernel enforces for a group; `nil` when there is none.
    func memoryLimit(of group: String) -> UInt64? {
        number(group, "memory", v1: "memory.limit_in_bytes", v2: "memory.max")
    }

    /// How much memory and swap together a group may have; `nil` when there is no limit.
    func memoryAndSwapLimit(of group: String) -> UInt64? {
        guard isUnified else {
            return number(group, "memory", v1: "memory.memsw.limit_in_bytes", v2: "")
        }
        // On v2 swap has a separate limit.
        guard let swap = number(group, "memory", v1: "", v2: "memory.swap.max"),
            let memory = memoryLimit(of: group)
        else { return nil }
        return memory.addingReportingOverflow(swap).partialValue
    }

    /// The limit of processes that the kernel enforces for a group; `nil` when there is none.
    func pidsLimit(of group: String) -> UInt64? {
        number(group, "pids", v1: "pids.max", v2: "pids.max")
    }

    /// A group's CPU limit in thousandths of a core; `nil` when there is no limit.
    func cpuLimit(of group: String) -> UInt64? {
        var numbers: [UInt64?]
        if isUnified {
            numbers = (text(group, "cpu", v1: "", v2: "cpu.max") ?? "").split(separator: " ").map {
                UInt64($0)
            }
        } else {
            numbers = ["cpu.cfs_quota_us", "cpu.cfs_period_us"].map {
                number(group, "cpu", v1: $0, v2: "")
            }
        }
        guard numbers.count == 2, let quota = numbers[0], let period = numbers[1], period > 0
        else { return nil }
        return quota * 1_000 / period
    }

    // MARK: What a group has used

    /// A group's CPU and I/O usage, without memory; `nil` when there is no such group.
    func usage(of group: String) -> ResourceUsage? {
        guard let cpu = cpuMicroseconds(of: group) else { return nil }
        let (read, written) = bytesMoved(by: group)
        return ResourceUsage(
            cpuMicroseconds: cpu, memoryPeakBytes: 0, readBytes: read, writtenBytes: written)
    }

    /// The most memory that a group has had, cache included; `nil` with cgroup v2 before Linux 5.19.
    func chargedPeak(of group: String) -> UInt64? {
        number(group, "memory", v1: "memory.max_usage_in_bytes", v2: "memory.peak")
    }

    /// A group's memory at this moment; `nil` when it is not counted.
    func memoryReading(of group: String) -> MemoryReading? {
        let peak = chargedPeak(of: group)
        guard let charged = chargedMemory(of: group),
            let lines = text(group, "memory", v1: "memory.stat", v2: "memory.stat")
        else { return nil }
        // Cgroup v1 has no counter for the kernel's caches, so read its total kernel memory
        // instead.
        let kernel =
            isUnified ? nil : number(group, "memory", v1: "memory.kmem.usage_in_bytes", v2: "")
        return MemoryReading(
            stat: lines, isUnified: isUnified, charged: charged, peak: peak, kernel: kernel)
    }

    /// How many forks in a group failed because of the PID limit.
    func refusedForks(in group: String) -> UInt64 {
        let lines = text(group, "pids", v1: "pids.events", v2: "pids.events")
        return Cgroups.number("max", in: lines ?? "") ?? 0
    }

    /// How many processes of a group the kernel has killed for lack of memory.
    func outOfMemoryKills(in group: String) -> UInt64 {
        let lines = text(group, "memory", v1: "memory.oom_control", v2: "memory.events")
        return Cgroups.number("oom_kill", in: lines ?? "") ?? 0
    }

    func cpuMicroseconds(of group: String) -> UInt64? {
        guard isUnified else {
            return number(group, "cpuacct", v1: "cpuacct.usage", v2: "").map { $0 / 1_000 }
        }
        return text(group, "cpu", v1: "", v2: "cpu.stat").flatMap {
            Cgroups.number("usage_usec", in: $0)
        }
    }

    private func bytesMoved(by group: String) -> (read: UInt64, written: UInt64) {
        var sums: [String: UInt64] = [:]
        let lines =
            text(group, "blkio", v1: "blkio.throttle.io_service_bytes", v2: "io.stat") ?? ""
        for line in lines.split(separator: "\n") {
            // v1: "8:0 Read 4096"; v2: "8:0 rbytes=4096 wbytes=0 …".
            let words = line.split(separator: " ")
            if !isUnified, words.count == 3, let bytes = UInt64(words[2]) {
                sums[String(words[1]), default: 0] &+= bytes
            }
            for word in words.dropFirst() where isUnified {
                let sides = word.split(separator: "=")
                guard sides.count == 2, let bytes = UInt64(sides[1]) else { continue }
                sums[String(sides[0]), default: 0] &+= bytes
            }
        }
        return (sums[isUnified ? "rbytes" : "Read"] ?? 0, sums[isUnified ? "wbytes" : "Write"] ?? 0)
    }

    static func number(_ name: String, in lines: String) -> UInt64? {
        let start = "\(name) ".utf8
        for line in lines.utf8.split(separator: UInt8(ascii: "\n")) where line.starts(with: start) {
            return UInt64(String(decoding: line.dropFirst(start.count), as: UTF8.self))
        }
        return nil
    }

    // MARK: Processes and directories

    /// The processes in a group.
    func processes(in group: String) -> [pid_t] {
        for hierarchy in hierarchies {
            guard let text = Files.text("\(hierarchy)\(group)/cgroup.procs") else { continue }
            // A process in another PID namespace shows as 0, and `kill(0)` would hit our own group.
            let found = text.split(separator: "\n").compactMap { pid_t($0) }.filter { $0 > 0 }
            if !found.isEmpty { return found }
        }
        return []
    }

    /// The names of the groups right below a group, in any hierarchy.
    func names(below group: String) -> [String] {
        let names = hierarchies.flatMap { hierarchy in
            Files.names(in: "\(hierarchy)\(group)").filter {
                Files.isDirectory("\(hierarchy)\(group)/\($0)")
            }
        }
        return Set(names).sorted()
    }

    /// Whether groups can be frozen.
    var canFreeze: Bool { isUsable && (isUnified || Files.exists("\(Cgroups.root)/freezer/tasks")) }

    /// The file that freezes a group; `nil` if the group has no processes.
    func freezer(ofOccupied group: String) -> String? {
        let members = text(group, "freezer", v1: "cgroup.procs", v2: "cgroup.procs") ?? ""
        return members.isEmpty ? nil : freezer(of: group)
    }

    private func freezer(of group: String) -> String {
        file(group, "freezer", v1: "freezer.state", v2: "cgroup.freeze")
    }

    /// Whether a group is frozen, or is being frozen.
    static func isFrozen(_ group: String) -> Bool {
        Files.text("\(root)\(group)/cgroup.freeze") == "1"
            || Files.text("\(root)/freezer\(group)/freezer.state")?.hasPrefix("FR") == true
    }

    /// Kills a frozen group without letting its processes run again.
    ///
    /// Does nothing if the group is not frozen. On v1 a frozen process dies only after the thaw, so
    /// each gets its own SIGKILL first: killing only their init could let them run briefly. The
    /// kills repeat, since a fork in progress may add a process.
    func endFrozen(_ group: String, before thaw: () -> Void) {
        guard isUsable, Cgroups.isFrozen(group) else { return }
        thaw()
        var killed: Set<pid_t> = []
        while case let new = processes(in: group).filter({ killed.insert($0).inserted }),
            !new.isEmpty
        {
            for process in new { Glibc.kill(process, SIGKILL) }
        }
        Files.send((isUnified ? "0" : "THAWED").utf8, to: freezer(of: group))
    }

    /// Removes a group's empty directories in every hierarchy, including nested groups.
    ///
    /// - Returns: Whether all are gone; just-killed processes may keep one busy.
    @discardableResult
    func remove(_ group: String) -> Bool {
        hierarchies.reduce(true) { isGone, hierarchy in
            Cgroups.removeTree("\(hierarchy)\(group)", depth: 0) && isGone
        }
    }

    /// The maximum depth of nested groups that are removed.
    private static let depthMax = 16

    private static func removeTree(_ directory: String, depth: Int) -> Bool {
        if rmdir(directory) == 0 || errno == ENOENT { return true }
        guard depth < depthMax else { return false }
        for name in Files.names(in: directory) where Files.isDirectory("\(directory)/\(name)") {
            _ = removeTree("\(directory)/\(name)", depth: depth + 1)
        }
        return rmdir(directory) == 0
    }
}
