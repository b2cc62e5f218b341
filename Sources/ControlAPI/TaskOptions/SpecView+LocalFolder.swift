import Model

/// The options that record the folder and shell a task was sent from.
extension SpecView {
    static let localFolderOptions: [TaskOption] = [
        TaskOption(
            "local_paths", nil, view: \.localPaths, spec: \.localPaths,
            type: OptionType<[String], [String]>.list(of: localPath).requiring(
                { $0.count <= TaskSpec.localPathsMax },
                else: { _ in "a task may have \(TaskSpec.localPathsMax) local paths" }
            ).accepting("maxItems", TaskSpec.localPathsMax),
            help: "Paths of the submitter's folder that was sent as /work. Each becomes a link to "
                + "/work, unless the container has something there."),
        TaskOption(
            "local_home", nil, view: \.localHome, spec: \.localHome, type: localPath,
            help: "The submitter's home folder. Each local path and installed folder below it is "
                + "also linked below the task's home."),
        TaskOption(
            "at_home", nil, view: \.atHome, spec: \.livesAtHome, type: .flag,
            help:
                "Also mount /work at the first of local_paths, and start there. Without an image, "
                + "local_home is the task's home."),
        TaskOption(
            "home_paths", nil, view: \.homePaths, spec: \.homePaths,
            type: OptionType<[String], [String]>.list(of: homePath).requiring(
                { $0.count <= TaskSpec.homePathsMax },
                else: { _ in "a task may have \(TaskSpec.homePathsMax) paths in the home" }
            ).accepting("maxItems", TaskSpec.homePathsMax),
            help: "With at_home, the paths relative to local_home that are part of the run. Among "
                + "the inputs and outputs they lie in the folder .magpie-home."),
        TaskOption(
            "outside_paths", nil, view: \.outsidePaths, spec: \.outsidePaths,
            type: OptionType<[String], [String]>.list(of: localPath).requiring(
                { $0.count <= TaskSpec.homePathsMax },
                else: { _ in "a task may have \(TaskSpec.homePathsMax) paths outside the home" }
            ).accepting("maxItems", TaskSpec.homePathsMax),
            help: "With at_home, other paths whose files are outputs, in the folder .magpie-root. "
                + "The task has their parent folders, and those that end with a slash."),
        TaskOption(
            "sequence", nil, view: \.sequence, spec: \.isSequence, type: .flag,
            help:
                "Each member of an array with max_parallel 1, or each run of a schedule that forbids "
                + "overlap, starts from the outputs of the one before it, and has them among its own."
        ),
        TaskOption(
            "home_link", nil, view: \.homeLink, spec: \.homeLink, type: localPath,
            help: "With at_home, the submitter's HOME, if that is a link to local_home."),
        TaskOption(
            "local_watched", nil, view: \.localWatched, spec: \.watchedFolders,
            type: OptionType<[String], [String]>.list(of: homePath).requiring(
                { $0.count <= TaskSpec.watchedFoldersMax },
                else: { _ in "a task may have \(TaskSpec.watchedFoldersMax) watched folders" }
            ).accepting("maxItems", TaskSpec.watchedFoldersMax),
            help: "With at_home, folders relative to local_home, with . for itself. The task has "
                + "them, and the node notes each name that it asks for there and does not find."),
        TaskOption(
            "cache_generation", nil, view: \.cacheGeneration, spec: \.cacheGeneration,
            type: .count(in: 0...UInt32.max),
            help: "With at_home, keep ~/.cache on the node for later tasks of this submitter and "
                + "folder. A task with a higher number starts it empty."),
        TaskOption(
            "local_variables", nil, view: \.localVariables, spec: \.localVariables,
            type: .specList(of: .assignment(of: "KEY")),
            help: "Those settings of environment that the client chose, as KEY=VALUE. They are "
                + "shown with their values, and a locale that the node lacks becomes C.UTF-8."),
        TaskOption(
            "local_folder", nil, view: \.localFolder, spec: \.localFolder, type: localPath,
            help: "The folder from which a task with files was submitted."),
        TaskOption(
            "local_options", nil, view: \.localOptions, spec: \.localOptions,
            type: .specList(of: .text),
            help:
                "The options of 'client run' that chose its files in that folder; then -- and the "
                + "command as it was typed, if the client has changed that."),
        TaskOption(
            "local_commit", nil, view: \.localCommit, spec: \.localCommit, type: commit,
            help: "The Git commit that was checked out in that folder."),
        TaskOption(
            "local_changes", nil, view: \.localChanges, spec: \.hasLocalChanges, type: .flag,
            help: "Whether tracked files differed from local_commit."),
        TaskOption(
            "delete", .init("delete"), view: \.delete, spec: \.deletesLocally, type: .flag,
            help: "Move the sent files that the task deletes to .magpie/replaced, unless you have "
                + "changed them.",
            apiHelp: "Tells the client that downloads the outputs to remove the inputs that the "
                + "task has deleted."
        ).only(.project),
    ]

    private static let commit = OptionType<String, String>.text
        .accepting("maxLength", TaskSpec.commitSizeBytesMax).accepting(pattern: "^[0-9a-f]+$")
        .requiring(
            {
                (1...TaskSpec.commitSizeBytesMax).contains($0.utf8.count)
                    && $0.utf8.allSatisfy("0123456789abcdef".utf8.contains)
            },
            else: { _ in
                "expected up to \(TaskSpec.commitSizeBytesMax) lower-case hexadecimal digits"
            })

    private static let homePath = OptionType<String, String>.text
        .accepting("maxLength", TaskFiles.pathSizeBytesMax).accepting(pattern: "^[^/]")
        .requiring(
            { !$0.isEmpty && !$0.isAbsolutePath && $0.utf8.count <= TaskFiles.pathSizeBytesMax },
            else: { _ in "expected a relative path of at most \(TaskFiles.pathSizeBytesMax) bytes" }
        )

    private static let localPath = OptionType<String, String>.text
        .accepting("maxLength", TaskFiles.pathSizeBytesMax).accepting(pattern: "^/")
        .requiring(
            { $0.isAbsolutePath && $0.utf8.count <= TaskFiles.pathSizeBytesMax },
            else: { _ in "expected an absolute path of at most \(TaskFiles.pathSizeBytesMax) bytes"
            }
        )
}
