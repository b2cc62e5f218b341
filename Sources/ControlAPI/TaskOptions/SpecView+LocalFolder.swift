import Model

/// The options that tie a task to the folder that it was sent from.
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
            "delete", .init("delete"), view: \.delete, spec: \.deletesLocally, type: .flag,
            help: "Move the sent files that the task deletes to .magpie/replaced, unless you have "
                + "changed them.",
            apiHelp: "Tells the client that downloads the outputs to remove the inputs that the "
                + "task has deleted."),
    ]

    private static let localPath = OptionType<String, String>.text
        .accepting("maxLength", TaskFiles.pathSizeBytesMax).accepting(pattern: "^/")
        .requiring(
            { $0.isAbsolutePath && $0.utf8.count <= TaskFiles.pathSizeBytesMax },
            else: { _ in "expected an absolute path of at most \(TaskFiles.pathSizeBytesMax) bytes"
            }
        )
}
