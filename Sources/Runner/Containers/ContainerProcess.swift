import Glibc

/// A process of a container, as the host sees it.
struct ContainerProcess {
    let id: pid_t
    let parent: pid_t
    let session: pid_t
    /// The start of its program's name.
    let name: String
    /// Whether it can still do something.
    let isAlive: Bool

    init?(_ id: pid_t) {
        // What follows the name in parentheses: state, parent, group, session.
        let status = Files.text("/proc/\(id)/stat") ?? ""
        let fields = ProcessUsage.fields(of: status)
        guard fields.count > 3, let parent = pid_t(fields[1]), let session = pid_t(fields[3])
        else { return nil }
        (self.id, self.parent, self.session) = (id, parent, session)
        name = String(status.drop { $0 != "(" }.dropFirst().prefix { $0 != ")" })
        isAlive = fields[0] != "Z"
    }

    static func isRunning(_ id: pid_t) -> Bool { ContainerProcess(id)?.isAlive == true }

    private var settings: [ArraySlice<UInt8>] {
        Files.read("/proc/\(id)/environ")?.split(separator: 0) ?? []
    }

    /// Whether its environment began with this setting somewhere in it.
    func hasSetting(_ setting: String) -> Bool {
        settings.contains { $0.elementsEqual(setting.utf8) }
    }

    /// Whether it shows no environment: as one does that has none, or is just being replaced.
    var isNameless: Bool { Files.read("/proc/\(id)/environ")?.isEmpty == true }

    /// Whether it belongs to any exec session.
    var isOfExecSession: Bool { !variables(among: [ExecSession.mark]).isEmpty }

    /// Those of some variables that its environment began with.
    func variables(among names: [String]) -> [String] {
        let settings = settings
        return names.filter { name in
            let start = Array("\(name)=".utf8)
            return settings.contains { $0.starts(with: start) }
        }
    }
}
