import APIClient
import ArgumentParser
import Console
import ControlAPI

/// `client nodes drain`: takes a node out of service, and waits until it can be switched off.
struct NodesDrainCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "drain", abstract: "Stop new work on a node, and wait until it is empty.",
        discussion: """
            The node starts no more tasks, and hands over the lock's leadership. The command \
            returns when its tasks have ended and other nodes have their results and files. The \
            node can then be restarted or switched off. It stays drained until 'client nodes \
            resume'. It still votes, and accepts submissions.

            At the deadline, running tasks get their stop signal and grace period, and start over \
            on other nodes, or resume there if they have '--checkpoint'. That is not a failure for \
            '--restart on-failure', but it is an attempt for '--max-attempts'. \
            Tasks that may not run again ('--restart never', attached input, \
            or the last of '--max-attempts') keep running, unless you pass --force. So does a task \
            whose checkpoint cannot be stored or copied: the node tries for 30 seconds, and then \
            the command names the task and exits with 1.

            Interrupting the command does not undo the drain. Repeat it to wait again, or to set \
            another deadline or reason.
            """)

    @OptionGroup var common: CommonOptions
    @Option(
        help: ArgumentHelp(
            "Move the tasks that still run after this time, such as 10m; 0 moves them at once "
                + "(default: let them finish).", valueName: "duration"))
    var deadline: String?
    @Flag(
        help: """
            At the deadline, also stop tasks that may not run again, which end as lost, and those \
            whose checkpoints cannot be stored or copied.
            """)
    var force = false
    @Option(
        help: ArgumentHelp("Note for other operators, shown by 'client nodes'.", valueName: "text"))
    var reason: String?
    @Flag(name: .shortAndLong, help: "Return once the drain has begun.") var detach = false
    @Argument(help: .node) var node: String

    func validate() throws {
        guard !force || deadline != nil else {
            throw ValidationError(
                "--force needs --deadline; '--deadline 0' stops the tasks at once")
        }
    }

    func run() async throws {
        let connection = try common.connection
        let request = DrainRequest(
            deadlineSeconds: try deadlineSeconds(), force: force ? true : nil, reason: reason)
        var status = try await connection.drain(node: node, request)
        if !detach {
            status = try await DrainWatcher(connection: connection, node: node).wait(from: status)
        }
        for warning in status.warnings { Output.notice("warning: \(warning)") }
        Output.line("node \(status.node) is \(status.state)")
    }

    private func deadlineSeconds() throws -> Double? {
        guard let deadline else { return nil }
        do {
            return try Quantities.seconds(deadline)
        } catch {
            throw InvalidInput("--deadline: \(error.description)")
        }
    }
}

/// `client nodes resume`: undoes a drain.
struct NodesResumeCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "resume", abstract: "Let a drained node accept tasks again.",
        discussion: """
            Also cancels a drain that has not finished, and its deadline. Tasks that were moved \
            stay where they are. The node must be running.
            """)

    @OptionGroup var common: CommonOptions
    @Argument(help: .node) var node: String

    func run() async throws {
        let status = try await common.connection.resume(node: node)
        Output.line("node \(status.node) accepts tasks again")
    }
}
