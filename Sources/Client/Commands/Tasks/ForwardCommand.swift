import APIClient
import ArgumentParser
import Console
import ControlAPI
import Submission
import Workspace

/// `client forward`: carries TCP connections from this machine's loopback to a task's.
struct ForwardCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "forward", abstract: "Forward local ports to a task.",
        discussion: """
            Listens on this machine's loopback address, and carries each TCP connection to a \
            program in the task that listens on 127.0.0.1, ::1 or all addresses. The task needs no \
            network. Prints one URL for each port, and runs until the task ends or you press Ctrl-C.

            Only your own Unix user can connect. With an address before the ports, everyone who \
            reaches that address can.

            Connections wait while the task is queued. If the task moves to another node, new \
            connections go there. In a task with --nodes they go to rank 0 unless --rank names \
            another. For a task of 'client run --sync', edits and results go both ways meanwhile.

            Examples:
              client forward train 6006
              client forward train 16006:6006 0:8888
              client forward train 0.0.0.0:6006:6006
            """)

    @OptionGroup var common: CommonOptions
    @OptionGroup var rank: RankOption
    @Argument(help: .taskOrMember)
    var id: String
    @Argument(
        help: ArgumentHelp(
            "Port in the task, after the local port if that differs. Local port 0 is any free one.",
            valueName: "[[address:]local:]port"))
    var ports: [String]

    func validate() throws {
        do {
            _ = try PortMapping.list(ports)
        } catch {
            throw ValidationError(error.description)
        }
    }

    func run() async throws {
        let node = try common.connection
        let task = try await node.task(node.onlyTask(id))
        let mappings = try PortMapping.list(ports)
        try await check(task, port: mappings[0].remote, node)
        let forwarder = PortForwarder(through: node, rank: rank.number)
        for mapping in try await forwarder.listen(on: mappings) { Output.line(mapping.url) }
        if task.state != .running {
            let reason = task.shownWait.map { " (\($0.reason))" } ?? ""
            Output.notice("the task is not running yet\(reason); connections will wait")
        }
        func forward() async throws -> TaskView { try await forwarder.follow(task, isNew: false) }
        let ended =
            if let edits = EditSync(of: task.id, node) {
                try await edits.follow(during: forward)
            } else { try await forward() }
        await forwarder.finish()
        Output.notice("task \(ended.id) has ended (\(ended.state))")
    }

    /// Checks that the task's port can be forwarded, to fail now and not at each connection.
    private func check(_ task: TaskView, port: UInt16, _ node: Connection) async throws {
        guard task.array == nil else {
            throw ClientFailure(
                "task \(task.id) is an array; name a member, as in: client forward "
                    + "\(task.id)_INDEX \(ports.joined(separator: " "))")
        }
        try task.check(rank: rank.number)
        guard !task.isTerminal else {
            throw ClientFailure("task \(task.id) has already ended (\(task.state))")
        }
        try await node.checkForwarding(to: port, of: task.id)
    }
}
