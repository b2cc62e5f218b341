import Glibc

/// A process of a container, as the host sees it.
struct ContainerProcess {
    let id: pid_t
    let parent: pid_t
    let session: pid_t
    /// The program's name, truncated by the kernel.
    let name: String
    let isAlive: Bool
    /// Whether the process is running, or waiting for a CPU or a disk.
    let isBusy: Bool

    init?(_ id: pid_t) {
        // In `stat`, the name in parentheses precedes state, parent, process group and session.
        let status = Files.text("/proc/\(id)/stat") ?? ""
        let fields = ProcessUsage.fields(of: status)
        guard fields.count > 3, let parent = pid_t(fields[1]), let session = pid_t(fields[3])
        else { return nil }
        (self.id, self.parent, self.session) = (id, parent, session)
        name = String(status.drop { $0 != "(" }.dropFirst().prefix { $0 != ")" })
        (isAlive, isBusy) = (fields[0] != "Z", fields[0] == "R" || fields[0] == "D")
    }

    static func isRunning(_ id: pid_t) -> Bool { ContainerProcess(id)?.isAlive == true }

    private var settings: [ArraySlice<UInt8>] {
        Files.read("/proc/\(id)/environ")?.split(separator: 0) ?? []
    }

    /// Whether the process's initial environment has this `NAME=value` setting.
    func hasSetting(_ setting: String) -> Bool {
        settings.contains { $0.elementsEqual(setting.utf8) }
    }

    /// Whether the process's environment reads as empty, as it also does during `exec`.
    var isNameless: Bool { Files.read("/proc/\(id)/environ")?.isEmpty == true }

    /// Whether the process belongs to an exec session.
    var isOfExecSession: Bool { !variables(among: [ExecSession.mark]).isEmpty }

    /// Which of `names` are set in the process's initial environment.
    func variables(among names: [String]) -> [String] {
        let settings = settings
        return names.filter { name in
            let start = Array("\(name)=".utf8)
            return settings.contains { $0.starts(with: start) }
        }
    }
}
