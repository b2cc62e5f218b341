import Glibc
import Model

/// The living processes of a job's container, by parentage: titles and variables can change.
struct ProcessTree {
    private var children: [pid_t: [pid_t]] = [:]
    private var names: [pid_t: String] = [:]

    init() {
        for folder in LocalPath("/proc").entries {
            // Source: proc(5). The name stands in brackets, and may have some itself.
            guard let id = pid_t(folder.dropFirst("/proc/".count)),
                let line = try? Descriptor(reading: "\(folder)/stat").read(atMost: 128),
                let start = line.firstIndex(of: UInt8(ascii: "(")),
                let end = line.lastIndex(of: UInt8(ascii: ")"))
            else { continue }
            let fields = String(decoding: line[end...], as: UTF8.self).split(separator: " ")
            guard fields.count > 2, let parent = pid_t(fields[2]) else { continue }
            children[parent, default: []].append(id)
            names[id] = String(decoding: line[(start + 1)..<end], as: UTF8.self)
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

    /// The other processes that stand above a step's tasks, and signal those themselves.
    var stepParents: Set<pid_t> {
        Set(names.filter { $0.value == TaskClient.supervisorName && $0.key != getpid() }.keys)
    }

    /// Signals what the job runs on this node outside its steps, and outside those that are `spared`.
    func signalOutsideSteps(_ signal: Int32, sparing spared: Set<pid_t> = []) {
        for id in descendants(of: 0, sparing: stepParents.union(spared))
        where id != 1 && id != getpid() && names[id] != "magpie-idle" {
            kill(id, signal)
        }
    }
}
