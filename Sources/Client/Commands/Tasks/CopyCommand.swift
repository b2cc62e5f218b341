import APIClient
import ArgumentParser
import Console
import ControlAPI
import FileTrees
import Submission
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
            what earlier attempts have left for --attempt. 'TASK:~' copies what a project's task wrote in its home to the same places in yours.

            If the destination is a folder or ends with '/', PATH is copied into it; otherwise \
            the copy gets that name. Missing folders are created. A local file that has changed \
            since the task was submitted is kept, and the task's version is saved as NAME.task. \
            Any other is replaced; unless it was sent to the task or comes from an earlier \
            download, its old version is kept in .magpie/replaced. Lines that several tasks have \
            appended add up; two other results for one path are both kept, and the exit code is 125. \
            'client undo' takes a copy back. \
            Once you have copied all of your task's results they count as fetched, and nodes may remove them for room.

            An array gives the files of all its chunks that have ended, merged. If several wrote \
            the same path, the other versions are saved as NAME.task-INDEX. ID_17 gives the files \
            of member 17, and of the other members of its chunk. The files of a task with --nodes \
            are merged in the same way, unless --rank names one rank.

            --apart gives each member a folder that is named by its values. --follow keeps copying \
            what has changed until the task ends, and extends growing files in place. With --name, \
            --label, --mine or --submitter, all matching tasks are copied; write :PATH for a path.

            Examples:
              client cp @last:
              client cp $id: results/
              client cp "${id}_17": results/
              client cp build:out/app .
              client cp build:'out/*.csv' tables/
              client cp train:progress.log - | tail
              client cp --attempt 1 train:frames .
              client cp --follow train:runs
              client cp --apart runs lr:
              client cp --apart runs --label batch=42 :results
              client cp --inputs lr_3:train.py -
            """)

    @OptionGroup var common: CommonOptions
    @Flag(
        name: [.short, .long],
        help: "Replace local files even if they have changed; the old versions are kept.")
    var force = false
    @Flag(help: "Keep copying new and changed files, open ones too, until the task ends.")
    var follow = false
    @Option(
        help: ArgumentHelp(
            "Copy each member, or each task, to its own folder in this one, in place of a destination.",
            valueName: "dir"))
    var apart: String?
    @Flag(help: "Copy the files that were sent with the task, as they were then.") var inputs =
        false
    @OptionGroup var selector: TaskSelector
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
    var source: String?
    @Argument(
        help: ArgumentHelp(
            "Local file or folder, or - to write one file to standard output (default: "
                + "where an attached run would put the files)."))
    var destination: String?

    /// How many tasks can be followed at once.
    private static let followedMax = 64

    /// The local destination, which can be the command's sole argument when options such as
    /// `--name` select the tasks.
    private var target: String? {
        apart ?? destination ?? (selector.isGiven && source?.first != ":" ? source : nil)
    }

    func validate() throws {
        _ = try parts()
        let isOlder = from != nil || attempt != nil
        let faults: KeyValuePairs = [
            "--apart names the destination; omit the other one.":
                apart != nil
                && (destination != nil
                    || selector.isGiven && source.map { $0.first != ":" } == true),
            "--apart needs a folder.": apart == "-",
            "--follow copies to a folder; for a growing file, follow it there with tail -f.": follow
                && target == "-",
            "--follow copies the newest files of all ranks; omit --from, --attempt, --rank and --inputs.":
                follow && (isOlder || inputs || rank.number != nil),
            "--inputs are the same for every attempt and rank; omit --from, --attempt and --rank.":
                inputs && (isOlder || rank.number != nil),
            "--inputs needs a destination, so that your own files stay as they are; name a new folder, or -.":
                inputs && target == nil,
            "'-' takes one file of one task; name the task.": selector.isGiven && target == "-",
        ]
        if let (fault, _) = faults.first(where: \.value) { throw ValidationError(fault) }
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
            + "each, select several with --name or --label, or for a local folder of that name, write \(Shell.quoted("./\(word)"))"
    }

    /// Splits `source` into task and path; `task` is empty if options like `--name` select the
    /// tasks.
    func parts() throws -> (task: String, path: String) {
        guard let source = source ?? (selector.isGiven ? ":" : nil) else {
            throw ValidationError(
                "Specify a task as TASK:[PATH], or by --name, --label, --mine or --submitter.")
        }
        if selector.isGiven, source.first != ":", split(source) != nil || destination != nil {
            throw ValidationError(
                "With --name, --label, --mine or --submitter, name no task; write :PATH for a path."
            )
        }
        let selected =
            selector.isGiven ? ("", source.first == ":" ? String(source.dropFirst()) : "") : nil
        guard let (task, typed) = selected ?? split(source) else {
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
        guard target != "" else { throw ValidationError("The destination is empty.") }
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
        // A colon does not prove that the destination is `TASK:PATH`, since local names like
        // `run-12:30` have one too. So ask the node whether that task exists.
        if let destination, let other = split(destination)?.task, try await node.namesTask(other) {
            throw ClientFailure(refusal(ofSecond: destination), code: 64)
        }
        guard selector.isGiven else { return try await copy(name, path, node) }
        let tasks = try await selector.runs(or: [], node).filter { $0.spec?.files != nil }
        guard !tasks.isEmpty else {
            throw ClientFailure("none of those tasks has files that you may copy")
        }
        let open = follow ? tasks.filter { !$0.isTerminal } : []
        guard open.count <= Self.followedMax else {
            throw ClientFailure(
                "--follow takes \(Self.followedMax) tasks at once; submit more as one array")
        }
        var codes: [Int32] = []
        for task in tasks where !open.contains(task) && codes.allSatisfy({ $0 < 128 }) {
            codes.append(await code(ofCopying: task.id, path, node))
        }
        await withTaskGroup(of: Int32.self) { group in
            for task in open where codes.allSatisfy({ $0 < 128 }) {
                group.addTask { await code(ofCopying: task.id, path, node) }
            }
            for await code in group { codes.append(code) }
        }
        throw ClientExit(codes.max() ?? 0)
    }

    /// Copies one task's files, returning an exit code so that a failure doesn't stop other copies.
    private func code(ofCopying task: String, _ path: String, _ node: Connection) async -> Int32 {
        do {
            try await reporting { try await copy(task, path, node) }
            return 0
        } catch let exit as ClientExit {
            return exit.code
        } catch {
            Output.notice(ClientFailure(error).message)
            return ClientFailure(error).code
        }
    }

    private func copy(_ task: String, _ path: String, _ node: Connection) async throws {
        var copy =
            if let target { TaskCopy(of: task, path: path, to: target, node) } else {
                try await TaskCopy(of: task, path: path, node)
            }
        (copy.force, copy.from, copy.attempt, copy.rank) = (force, from, attempt, rank.number)
        (copy.follows, copy.isInputs, copy.isApart) = (follow, inputs, apart != nil || copy.isApart)
        copy.isOneOfSeveral = selector.isGiven
        var failure: (any Error)?
        do { if try await copy.run().isWrong { failure = ClientExit(125) } } catch {
            failure = error
        }
        // A task that lacked a file may have no results, so a failed copy gets the lines too.
        if !inputs, target != "-", failure.map({ ClientFailure($0).code < 128 }) != false,
            let view = try? await node.findTask(task)
        {
            await EndHints.showLookups(
                of: view, asks: !selector.isGiven && view.isTerminal && failure == nil, node)
        }
        if let failure { throw failure }
    }
}
