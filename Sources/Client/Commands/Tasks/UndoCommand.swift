import APIClient
import ArgumentParser
import Console
import Workspace

/// `client undo`: takes a download back.
struct UndoCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "undo",
        abstract: "Take back a download, and restore the files that it replaced.",
        discussion: """
            Takes back the last download into this project or folder, or the last one of TASK, also \
            in your home. A download is what an attached run, 'client cp' or 'client data get' has \
            brought. Repeat the command to go further back. It needs no node.

            The download's own files move to .magpie/replaced. A file that has changed since stays, \
            and is named; the command then exits with 1. Old versions are kept for a week, and for \
            90 days below 1 MiB. The largest go sooner if they need more than 10 GiB, or a tenth of \
            the free space.

            Examples:
              client undo
              client undo --dry-run lr
            """)

    @Flag(help: "List what would be restored and removed, and change nothing.") var dryRun = false
    @Argument(help: "Task name, ID, or a unique prefix or suffix of the ID; or a data set's name.")
    var task: String?

    func run() async throws {
        let undo = try DownloadUndo(of: try task.map(Connection.expanded), isDryRun: dryRun)
        Output.lines(undo.lines.map { ShortID.shown($0) })
        if undo.isIncomplete, !dryRun { throw ClientExit(1) }
    }
}
