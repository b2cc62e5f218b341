import APIClient
import ArgumentParser
import Console
import ControlAPI
import FileTrees
import Workspace

/// `client cp`: copies files from a task to this machine.
struct CopyCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "cp", abstract: "Copy files from a task to this machine.",
        discussion: """
            Copies the files that an ended task has kept of /work, or the current files of a \
            running task. PATH is a file, a folder or a quoted glob, relative to /work. Without \
            PATH, all of the task's outputs are copied. A PATH in a folder of --checkpoint comes \
            from the newest checkpoint, also while the task is queued or its node is gone. \
            'client status' shows the older checkpoint and the set-aside folders for --from, and \
            what earlier attempts have left for --attempt.

            If the destination is a folder or ends with '/', PATH is copied into it; otherwise \
            the copy gets that name. Missing folders are created. A local file that has changed \
            since the task was submitted is kept, and the task's version is saved as NAME.task. \
            Any other is replaced; unless it was sent to the task or comes from an earlier \
            download, its old version is kept in .magpie/replaced. Once you have copied all \
            of your task's results they count as fetched, and nodes may remove them for room.

            An array gives the files of all its chunks that have ended, merged. If several wrote \
            the same path, the other versions are saved as NAME.task-INDEX. ID_17 gives the files \
            of member 17, and of the other members of its chunk. The files of a task with --nodes \
            are merged in the same way, unless --rank names one rank.

            Examples:
              client cp @last:
              client cp $id: results/
              client cp "${id}_17": results/
              client cp build:out/app .
              client cp build:'out/*.csv' tables/
              client cp train:progress.log - | tail
              client cp --attempt 1 train:frames .
            """)

    @OptionGroup var common: CommonOptions
    @Flag(
        name: [.short, .long],
        help: "Replace local files even if they have changed; the old versions are kept.")
    var force = false
    @OptionGroup var rank: RankOption
    @Option(
        help: ArgumentHelp(
            "Copy from this checkpoint or set-aside folder, as named by 'client status'.",
            valueName: "name"))
    var from: String?
    @Option(
        help: ArgumentHelp(
            "Copy what this attempt has left. A checkpoint folder comes only if PATH lies in it.",
            valueName: "number"))
    var attempt: Int?
    @Argument(
        help: ArgumentHelp(
            "Task name, ID, or a unique prefix or suffix of the ID; then a colon and the path.",
            valueName: "task:[path]"))
    var source: String
    @Argument(
        help: ArgumentHelp(
            "Local file or folder, or - to write one file to standard output (default: "
                + "where an attached run would put the files)."))
    var destination: String?

    func validate() throws {
        _ = try parts()
        guard from == nil || attempt == nil && rank.number == nil else {
            throw ValidationError(
                "--from names a checkpoint of the whole task; omit --attempt and --rank.")
        }
    }

    private func split(_ word: String) -> (task: String, path: String)? {
        let fields = word.fields(separatedBy: ":")
        guard fields.count > 1, !fields[0].isEmpty, !fields[0].utf8.contains(UInt8(ascii: "/"))
        else { return nil }
        return (fields[0], fields.dropFirst().joined(separator: ":"))
    }

    /// The error text for a destination that names another task.
    private func refusal(ofSecond word: String) -> String {
        "'\(word)' is a second task, but cp copies from one task to this machine; run it once for "
            + "each, or for a local folder of that name, write \(Shell.quoted("./\(word)"))"
    }

    /// The task and the path that `source` names.
    func parts() throws -> (task: String, path: String) {
        guard let (task, typed) = split(source) else {
            throw ValidationError(
                destination.flatMap(split) != nil
                    ? "Files can only be copied from a task: client cp TASK:[PATH] DEST. To send "
                        + "files, use 'client run --upload'."
                    : "'\(source)' is not TASK:[PATH]. For all files of a task, end with a colon, "
                        + "as in: client cp TASK: DEST")
        }
        if let destination, split(destination)?.path == "" {
            throw ValidationError(refusal(ofSecond: destination))
        }
        let path = TaskCopy.place(of: typed)
        guard destination != "" else { throw ValidationError("The destination is empty.") }
        do {
            if !path.isEmpty { _ = try TreePath(path) }
        } catch {
            throw ValidationError(error.description)
        }
        return (task, path)
    }

    func run() async throws {
        let (name, path) = try parts()
        let node = try common.connection
        // Ask the node, since a local name such as `run-12:30` also has a colon.
        if let destination, let other = split(destination)?.task, try await node.namesTask(other) {
            throw ClientFailure(refusal(ofSecond: destination), code: 64)
        }
        var copy =
            if let destination { TaskCopy(of: name, path: path, to: destination, node) } else {
                try await TaskCopy(of: name, path: path, node)
            }
        (copy.force, copy.from, copy.attempt, copy.rank) = (force, from, attempt, rank.number)
        try await copy.run()
    }
}
