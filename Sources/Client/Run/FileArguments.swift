import ArgumentParser
import ControlAPI
import FileTrees
import Model

/// The flags of `client run` that send files to the task and bring files back.
struct FileArguments: ParsableArguments {
    @Flag(
        help: ArgumentHelp(
            "Send the current folder to /work, except what Git ignores or .magpieignore excludes. "
                + "New and changed files come back when the task ends."))
    var here = false
    @Option(
        help: ArgumentHelp(
            "Send a file or folder to /work, under its own path or as DEST. Repeatable.",
            valueName: "src[:dest]"))
    var upload: [String] = []
    @Option(
        help: ArgumentHelp(
            "Put the output files of another task or array in /work, or only PATH of them. "
                + "Implies --after, unless --after-any or --after-failure names a parent with "
                + "--checkpoint. Repeatable.", valueName: "task[:path]"))
    var uploadFrom: [String] = []
    @Option(
        help: ArgumentHelp(
            "Keep only the files in /work that match this glob, and copy them to the current "
                + "folder when the task ends. Quote the pattern. Repeatable.",
            valueName: "pattern"))
    var download: [String] = []
    @Flag(for: \.delete) var delete: Bool
    @Option(
        help: ArgumentHelp(
            "Send an installed folder, such as a tool or an environment. The task sees it "
                + "read-only at the same path, with its bin first on PATH. Repeatable.",
            valueName: "dir"))
    var with: [String] = []
    @Flag(
        help: ArgumentHelp(
            "Send the active virtual or conda environment, or else .venv, with its Python and its "
                + "editable installs. With --here, the one that the command resolves into goes "
                + "without this option."))
    var withEnv = false
    @Flag(help: "Do not send an environment automatically.")
    var withoutEnv = false
    @Option(for: \.checkpoint) var checkpoint: [String]
    @Option(for: \.checkpointEverySeconds) var checkpointEvery: String?

    /// Whether any of the flags was given that give the task a `/work`.
    var isGiven: Bool {
        here || !upload.isEmpty || !uploadFrom.isEmpty || !download.isEmpty || namesSoftware
            || !checkpoint.isEmpty
    }
    /// Whether the user has asked for installed folders.
    var namesSoftware: Bool { withEnv || !with.isEmpty }
    /// Whether an attached run copies the task's files to the current folder.
    var returnsFiles: Bool { here || !download.isEmpty }

    /// Sets what is known before the upload: that the task has files, and which of them it keeps.
    func read(into spec: inout SpecView) throws {
        guard !(withEnv && withoutEnv) else {
            throw ClientFailure(
                run: "--with-env cannot be combined with --without-env; omit one of them")
        }
        guard here || !delete else {
            throw ClientFailure(run: "--delete applies to the folder that --here sends; add --here")
        }
        try spec.set(\.delete, from: delete)
        try spec.set(\.checkpoint, from: checkpoint.first)
        try spec.set(\.moreCheckpoints, from: Array(checkpoint.dropFirst()))
        try spec.set(\.checkpointEverySeconds, from: checkpointEvery)
        guard isGiven else { return }
        let patterns = download.map(FileArguments.relative)
        spec.files = FilesView(download: patterns.isEmpty ? nil : patterns)
        do {
            _ = try spec.files?.files()
            _ = try DownloadGlobs(patterns)
        } catch {
            throw ClientFailure(run: "--download: \(error)")
        }
    }

    /// A pattern without a leading `/work/`.
    private static func relative(_ pattern: String) -> String {
        let names = pattern.fields(separatedBy: "/")
        guard names.prefix(2).joined(separator: "/") == TaskFiles.directory else { return pattern }
        let rest = names.dropFirst(2).drop(while: \.isEmpty)
        return rest.isEmpty ? "." : rest.joined(separator: "/")
    }
}
