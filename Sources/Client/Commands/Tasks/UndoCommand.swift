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
            brought. Repeat the command to go further back. It needs no node. On a terminal, it asks \
            first if a later run has brought nothing, or if the download is not finished.

            The download's own files move to .magpie/replaced. A file that has changed since, or is \
            open for writing, stays and is named; the command then exits with 1. Old versions are \
            kept for a week, and for 90 days below 1 MiB. The largest go sooner, with a message, if \
            they need more than 10 GiB or a tenth of the free space.

            Examples:
              client undo
              client undo --dry-run lr
              client undo --list
              client undo --forget --all
            """)

    @Flag(help: "List what would be restored, removed or forgotten, and change nothing.")
    var dryRun = false
    @Flag(
        help:
            "List the downloads that can be taken back, with the size and place of their old versions."
    )
    var list = false
    @Flag(help: "Delete the old versions, so that those downloads can no longer be taken back.")
    var forget = false
    @Flag(
        name: .shortAndLong,
        help: "With --list or --forget, include the downloads into all folders.")
    var all = false
    @Argument(help: "Task name, ID, or a unique prefix or suffix of the ID; or a data set's name.")
    var task: String?

    func validate() throws {
        if list, forget {
            throw ValidationError(
                "Give either --list or --forget; --forget --dry-run changes nothing.")
        }
        if all, !list, !forget {
            throw ValidationError(
                "--all needs --list or --forget; to go further back, repeat 'client undo'.")
        }
    }

    func run() async throws {
        let word = try task.map(Connection.expanded)
        guard !list, !forget else {
            let kept = try KeptDownloads(of: word, takesAll: all)
            return Output.lines(
                (list ? kept.listing : kept.forget(isDryRun: dryRun)).map { ShortID.shown($0) })
        }
        let undo = try DownloadUndo(of: word, isDryRun: dryRun)
        Output.lines(undo.lines.map { ShortID.shown($0) })
        if undo.isIncomplete, !dryRun { throw ClientExit(1) }
    }
}
