import Console
import Glibc
import Model
import OperatingSystem

/// A job container's processes, tracked by parent ID since names and environments can change.
struct ProcessTree {
    struct Status: Equatable {
        let name: String
        /// Whether the process is runnable or waiting for the disk.
        let isBusy: Bool
        /// The CPU time of the process and its exited children, in hundredths of a second.
        let ticks: Int
    }

    private var children: [pid_t: [pid_t]] = [:]
    private var statuses: [pid_t: Status] = [:]

    init() {
        for folder in LocalPath("/proc").entries {
            // Parse as in proc(5): the name is in parentheses, and may itself contain parentheses.
            guard let id = pid_t(folder.dropFirst("/proc/".count)),
                let line = try? Descriptor(reading: "\(folder)/stat").read(atMost: 512),
                let start = line.firstIndex(of: UInt8(ascii: "(")),
                let end = line.lastIndex(of: UInt8(ascii: ")"))
            else { continue }
            let fields = String(decoding: line[end...], as: UTF8.self).split(separator: " ")
            guard fields.count > 15, let parent = pid_t(fields[2]) else { continue }
            children[parent, default: []].append(id)
            statuses[id] = Status(
                name: String(decoding: line[(start + 1)..<end], as: UTF8.self),
                isBusy: ["R", "D"].contains(fields[1]),
                ticks: fields[12...15].compactMap { Int($0) }.reduce(0, +))
        }
    }

    /// The descendants of `top`, parents first, without the subtrees of `spared`.
    func descendants(of top: pid_t, sparing spared: Set<pid_t> = []) -> [pid_t] {
        var (found, next, children) = ([top], 0, children)
        while next < found.count {
            found += (children.removeValue(forKey: found[next]) ?? []).filter {
                !spared.contains($0)
            }
            next += 1
        }
        return Array(found.dropFirst())
    }

    var ownDescendants: [pid_t: Status] {
        descendants(of: getpid()).reduce(into: [:]) { $0[$1] = statuses[$1] }
    }

    /// The PIDs of the steps' parent processes, excluding this process; each parent signals its own
    /// step's tasks.
    var stepParents: Set<pid_t> {
        Set(
            statuses.filter { $0.value.name == TaskClient.supervisorName && $0.key != getpid() }
                .keys)
    }

    /// Signals the job's processes on this node, except for steps and the subtrees of `spared`.
    func signalOutsideSteps(_ signal: Int32, sparing spared: Set<pid_t> = []) {
        for id in descendants(of: 0, sparing: stepParents.union(spared))
        where id != 1 && id != getpid() && statuses[id]?.name != "magpie-idle" {
            kill(id, signal)
        }
    }
}
