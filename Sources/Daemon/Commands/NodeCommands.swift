import ArgumentParser
import ControlAPI
import OperatingSystem

/// `daemon leave`: hands tasks back, leaves the cluster and stops the daemon.
struct LeaveCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "leave",
        abstract: "Hand back all tasks, leave the cluster and stop the daemon.",
        discussion: """
            Other nodes must hold a copy of every unfinished task. If they are unreachable, the \
            command fails and the node keeps running.

            To remove a node anyway, stop its daemon and run 'client nodes forget' on another \
            node. Anything that only this node holds is then lost.
            """)

    @OptionGroup var directory: DataDirectoryOption

    func run() async throws {
        try await withSlowNotice(
            "daemon: still leaving; waiting for tasks to stop and for other nodes to take over"
        ) { try await directory.api.leave() }
    }
}

/// `daemon rotate-key`: replaces the node's key without a restart.
struct RotateKeyCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "rotate-key",
        abstract: "Replace the node's key and invalidate the old one.",
        discussion: """
            The node keeps its identity, tasks, tokens and vote. A majority of the lock's voters \
            must agree; the command waits until they are reachable.

            Someone who stole the old key may have rotated it first. In that case this daemon \
            reports it and exits. Then evict the node with 'client nodes evict'.
            """)

    @OptionGroup var directory: DataDirectoryOption

    func run() async throws {
        try await withSlowNotice("daemon: still waiting for a majority of the lock's voters") {
            try await directory.api.rotateKey()
        }
    }
}

/// `daemon recover-lock`: forces a new quorum when a majority of the voters is permanently lost.
struct RecoverLockCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "recover-lock",
        abstract: "Force a new quorum after permanently losing most voters.",
        discussion: """
            The lock is the Raft group that grants tasks to nodes. It needs a majority of its \
            voters. Run this command on one member, and only if the lost machines will not return \
            with their data.

            The command fails while a majority is reachable. If a different member must run it, \
            the error names that member.

            After recovery, no task is claimed until the longest lease has expired. Tasks that \
            wait for their node, or must not run again, stay queued until that node returns or you \
            run 'client nodes forget'. Lost voters that return join the new quorum.
            """)

    @OptionGroup var directory: DataDirectoryOption

    func run() async throws {
        for line in Self.lines(about: try await directory.api.recoverLock()) { print(line) }
    }

    /// The report after forcing a new quorum: the outcome, the remaining wait, and the next steps.
    static func lines(about recovery: RecoveryView) -> [String] {
        let wait = recovery.secondsLeft.map { "for \($0) s, " } ?? ""
        var lines = [
            "forced a new quorum (generation \(recovery.generation)), with this node as its first voter",
            "no task starts \(wait)until the leases of the lost quorum have expired; 'client why ID' "
                + "counts down",
        ]
        if !recovery.deadNodes.isEmpty {
            lines.append(
                "run 'client nodes evict NAME' for each node that will not return; dead now: "
                    + TerminalText.escaped(recovery.deadNodes.joined(separator: ", ")))
        }
        return lines
    }
}

/// `daemon purge`: removes the containers that a stopped daemon left running.
struct PurgeCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "purge",
        abstract: "Kill and remove all containers of a stopped daemon.",
        discussion: """
            Containers outlive the daemon so that it can restart without interrupting tasks. Use \
            this command to clean up when you do not plan to restart it. It fails while the daemon \
            is running. Files that tasks have not stored stay in the data directory.
            """)

    @OptionGroup var directory: DataDirectoryOption

    @Flag(help: "Also delete the files that tasks have not stored, which may be the only copy.")
    var unstored = false

    func run() throws {
        try Daemon.purge(directory.path, keepsFiles: !unstored)
        let folder = "\(directory.path)/unstored"
        guard !Files.names(in: folder).isEmpty else { return }
        StandardError.line(
            "kept the files that tasks have not stored, in \(folder); to delete them, add --unstored"
        )
    }
}

/// Runs `body`, and writes `notice` to standard error if it takes more than three seconds.
private func withSlowNotice(_ notice: String, _ body: () async throws -> Void) async throws {
    try await withThrowingTaskGroup(of: Void.self) { group in
        group.addTask {
            try await Task.sleep(for: .seconds(3))
            StandardError.line(notice)
        }
        defer { group.cancelAll() }
        try await body()
    }
}
