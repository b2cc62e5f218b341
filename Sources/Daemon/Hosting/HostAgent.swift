import ControlAPI
import Foundation
import Messaging
import NodeIO
import Runner
import Secrets

/// Answers the requests of one `client cluster` command about this host's node.
struct HostAgent {
    private let layout: HostLayout
    private let login: HostLogin
    private let checksFitness: Bool
    /// The cached result of `inspect`, so that the host's ability to run a node is checked once.
    private var inspection: (choices: NodeChoices, fitness: HostFitness?)?
    /// The name of the join token that this agent created.
    private var invitation: String?
    /// The program folder of the daemon that this agent has halted.
    private var haltedFolder: String?

    /// How long to wait for another `client cluster` command to finish or roll back its change.
    private static let lockTimeMax: Duration = .seconds(150)
    private static let tokenLifetime = "15m"

    init(layout: HostLayout, login: HostLogin, checksFitness: Bool) {
        (self.layout, self.login, self.checksFitness) = (layout, login, checksFitness)
    }

    static func cause(_ error: any Error) -> String {
        (error as? StartFailure)?.message ?? "\(error)"
    }

    mutating func answer(_ request: HostRequest) async -> HostReply {
        var reply = HostReply()
        do {
            switch request {
            case .check(let option, let values): try OptionCheck.check(option, values)
            case .lock: reply.notes = try await lock()
            case .inspect(let changes):
                let choices = try NodeChoices(changes, layout: layout, login: login)
                var fitness = inspection?.fitness
                if fitness == nil, checksFitness {
                    announce("'daemon doctor' to try a container")
                    fitness = HostFitness(choices.wanted, directory: choices.node.directory)
                    announce("its daemon to answer")
                }
                inspection = (choices, fitness)
                reply.report = try await report()
            case .invite(let count): reply.entry = try await invite(count)
            case .revokeInvitation:
                if let invitation { try await choices.node.api.revokeToken(invitation) }
            case .start(let entry):
                try await start(entry, &reply.notes)
                reply.report = try await report()
            case .stop(let leaves, let losesTasks):
                reply.notes = try await stop(leaves: leaves, losesTasks: losesTasks)
            case .halt:
                reply.notes = try halt()
                reply.report = try await report()
            case .delete: reply.notes = try delete()
            case .observe: reply.report = try await HostObserver(user: login.user).report()
            case .dial(let addresses): reply.blocked = await HostNetwork.blocked(among: addresses)
            case .evictPredecessors: reply.notes = try await choices.node.evictPredecessors()
            case .admit(let name): try colleague(name).admit(&reply)
            case .dismiss(let name): try await colleague(name).dismiss(&reply)
            case .stopWork(let name): try await colleague(name).stopWork(&reply)
            case .listWork(let extent):
                var work = AffectedWork(try choices.node.api)
                try await work.read(extent)
                reply.notes = work.lines
            }
        } catch {
            reply.failure = Self.cause(error)
        }
        return reply
    }

    private var choices: NodeChoices {
        get throws {
            guard let inspection else { throw StartFailure("the host was not inspected") }
            return inspection.choices
        }
    }

    private var group: UserGroup { UserGroup(layout: layout, user: login.user) }
    private var daemon: String { "\(DataMarks.programFolder)/daemon" }

    private func colleague(_ name: String) throws -> Colleague {
        Colleague(name: name, node: try choices.node, options: try choices.wanted)
    }

    /// The group whose members may use the node; `nil` unless that runs as root and has one.
    private var groupName: String? {
        get throws { layout.isRoot ? try choices.wanted["user-group"]?.last : nil }
    }

    /// Tells the client which step is in progress.
    private func announce(_ step: String) {
        if let line = try? HostLine.encode(step) { print(line) }
        try? StandardOutput.flush()
    }

    private func lock() async throws -> [String] {
        try Files.makeDirectory(layout.own, mode: 0o755)
        let descriptor = open("\(layout.own)/lock", O_RDWR | O_CREAT | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw HostLayout.failure(to: "write to \(layout.own)") }
        let deadline = ContinuousClock.now + Self.lockTimeMax
        // Wait only for a held lock: some network file systems cannot lock at all.
        while flock(descriptor, LOCK_EX | LOCK_NB) != 0, errno == EWOULDBLOCK {
            guard ContinuousClock.now < deadline else {
                throw StartFailure("another 'client cluster' is at work here; try again after it")
            }
            try await Task.sleep(for: .milliseconds(100))
        }
        NodeLaunch(layout: layout).clear()
        return StoredOptions(path: layout.optionsFile).rollBack()
            ? ["an earlier run was cut short; restored the options from before it"] : []
    }

    private func report() async throws -> HostReport {
        let (choices, service) = (try choices, layout.service)
        let process = choices.node.process
        var report = HostReport()
        try await choices.node.describe(in: &report)
        inspection?.fitness?.describe(in: &report, options: choices.wanted)
        report.hostName = layout.host.name
        report.otherNodes = choices.otherNodes(layout)
        report.isManaged = Files.exists(layout.build)
        report.isCurrent =
            process.map { $0.folder == DataMarks.programFolder && service.isInCharge(of: $0) }
            ?? false
        let options = try process?.options() ?? choices.former
        report.options = options
        report.changes = StoredOptions.changes(from: options, to: choices.wanted)
        report.service = service.starter
        report.users = try groupName.map(UserGroup.members)
        report.defaultLists = DaemonOptionTable.defaultLists
        HostNetwork.describe(in: &report)
        if report.isRunning { report.remedies = remedies(report, options) + report.remedies }
        return report
    }

    private func remedies(_ report: HostReport, _ options: OptionTexts) -> [String] {
        var remedies: [String] = []
        if layout.hasSystemd, !layout.isRoot, report.service != "systemd" {
            remedies.append(
                "logouts: systemd may stop the node, and does not restart it; have an admin "
                    + "run 'sudo loginctl enable-linger \(login.user)', then run 'up' again")
        } else if report.service == nil {
            remedies.append(
                "reboots: nothing starts the node; run 'up' after each, or install cron and run "
                    + "'up' once")
        }
        if report.dataDirectory == LocalFolder.path {
            remedies.append("data: \(LocalFolder.advice)")
        }
        if let name = options["user-group"]?.last, layout.isRoot, !group.admits(to: name) {
            remedies.append("access: to submit tasks, run 'client cluster add-user \(login.user)'")
        }
        return remedies
    }

    private mutating func invite(_ count: Int) async throws -> HostEntry {
        let made = try await choices.node.api.token(
            lifetime: Self.tokenLifetime, uses: Int64(count))
        invitation = made.name
        guard let seed = try await report().node?.address else {
            throw StartFailure("the daemon does not answer")
        }
        return .join(seed: seed, token: made.token)
    }

    private func start(_ entry: HostEntry, _ notes: inout [String]) async throws {
        let (choices, before) = (try choices, try await report())
        let former = choices.node.process?.folder ?? haltedFolder
        if !before.isManaged { notes += try keepVariables() }
        notes += try layout.linger()
        if layout.isRoot, choices.wanted["user-group"] == [UserGroup.name] {
            notes += try group.prepare()
        }
        var change = NodeChange(layout: layout, choices: choices)
        try await change.apply(entry, before: before, notes: &notes)
        notes += CommandLinks(layout: layout).make()
        guard !before.isManaged, before.cluster != nil, former != DataMarks.programFolder else {
            return
        }
        notes.append(
            former.map {
                "the node no longer runs from \($0); uninstall that, and use \(layout.programs)/current"
            } ?? "the node was not running, so it has only the options in \(layout.optionsFile)")
    }

    private func keepVariables() throws -> [String] {
        try StoredOptions(path: layout.optionsFile).keep(choices.node.process?.variables ?? [:])
    }

    private mutating func halt() throws -> [String] {
        let choices = try choices
        haltedFolder = choices.node.process?.folder
        // Save the flags and variables of a daemon that was started by hand, which end with it.
        let notes = Files.exists(layout.build) ? [] : try keepVariables()
        try StoredOptions(path: layout.optionsFile).write(choices.former)
        var change = NodeChange(layout: layout, choices: choices)
        try change.stopDaemon()
        return notes
    }

    private func stop(leaves: Bool, losesTasks: Bool) async throws -> [String] {
        let node = try choices.node
        announce("its daemon to list its tasks")
        let lost = try await node.lastAttempts()
        guard lost.isEmpty || losesTasks else {
            throw StartFailure(
                "it runs tasks that may not run again (\(NameList(lost))); wait for them with "
                    + "'client nodes drain', or add --force to lose them")
        }
        // Save the options now: stopping a manually started daemon would lose its flags.
        if node.process != nil { try StoredOptions(path: layout.optionsFile).write(choices.former) }
        if leaves {
            announce("the other nodes to take over its tasks, files and votes")
            try await node.api.leave()
        }
        announce("systemd or cron to disable the node")
        try layout.service.disable()
        var change = NodeChange(layout: layout, choices: try choices)
        announce("its daemon to stop")
        try change.stopDaemon()
        if Files.exists("\(node.directory)/layers"), node.hasState {
            announce("its containers and unpacked inputs to be removed")
            try HostTool.run([daemon, "purge", "--data-dir=\(node.directory)"])
        }
        return lost.isEmpty
            ? [] : ["these tasks may not run again, and are lost: \(NameList(lost))"]
    }

    private func delete() throws -> [String] {
        let (options, directory) = try (choices.former, choices.node.directory)
        var notes: [String] = []
        if ["state.sqlite", "node.key"].contains(where: { Files.exists("\(directory)/\($0)") }) {
            let spared = ["allow-volume", "shared-dir", "rootfs"].flatMap { options[$0] ?? [] }
            try HostTool.run([daemon, "host", "erase", "--", directory] + spared)
        }
        if let other = Files.names(in: directory).min() {
            notes.append("kept \(directory) for what is not the node's, such as \(other)")
        }
        announce("its service to be removed")
        layout.service.remove()
        try group.remove()
        if layout.hasMade(.linger) {
            HostTool.succeeds(["loginctl", "--no-ask-password", "disable-linger"])
        }
        unlink(layout.optionsFile)
        let folders =
            layout.isRoot
            ? [ServiceFile.usualDirectory, "/run/magpie"]
            : [
                layout.user.hostDirectory, layout.user.hostDirectories,
                LocalFolder.path,
            ]
        for folder in folders { rmdir(folder) }
        return notes
    }
}
