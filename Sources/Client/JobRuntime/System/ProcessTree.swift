import Console
import Glibc
import Model
import OperatingSystem

/// The living processes of a job's container, by parentage: titles and variables can change.
struct ProcessTree {
    struct Status: Equatable {
        let name: String
        /// Whether it has or waits for a core, or waits for the disk.
        let isBusy: Bool
        /// The CPU time of it and of its ended children, in hundredths of a second.
        let ticks: Int
    }

    private var children: [pid_t: [pid_t]] = [:]
    private var statuses: [pid_t: Status] = [:]

    init() {
        for folder in LocalPath("/proc").entries {
            // Source: proc(5). The name stands in brackets, and may have some itself.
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

    /// The processes below one, parents first, without those that are `spared` and their descendants.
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

    /// The processes below this one.
    var ownDescendants: [pid_t: Status] {
        descendants(of: getpid()).reduce(into: [:]) { $0[$1] = statuses[$1] }
    }

    /// The other processes that stand above a step's tasks, and signal those themselves.
    var stepParents: Set<pid_t> {
        Set(
            statuses.filter { $0.value.name == TaskClient.supervisorName && $0.key != getpid() }
                .keys)
    }

    /// Signals what the job runs on this node outside its steps, and outside those that are `spared`.
    func signalOutsideSteps(_ signal: Int32, sparing spared: Set<pid_t> = []) {
        for id in descendants(of: 0, sparing: stepParents.union(spared))
        where id != 1 && id != getpid() && statuses[id]?.name != "magpie-idle" {
            kill(id, signal)
        }
    }
}
