import ArgumentParser
import Console
import ControlAPI
import Model
import Submission
import Workspace

/// The flags of `client run` that send files to the task and bring files back.
struct FileArguments: ParsableArguments {
    @Flag(
        help: ArgumentHelp(
            "Send the current folder to /work, except what Git ignores or .magpieignore excludes. "
                + "New and changed files come back when the task ends."))
    var here = false
    @Flag(help: "Ignore the magpie.toml in or above the current folder; see 'client init'.")
    var noProject = false
    @Option(help: ArgumentHelp("Leave this key of magpie.toml out. Repeatable.", valueName: "key"))
    var noDefault: [String] = []
    @Option(
        help: ArgumentHelp(
            "Send a file or folder to /work, under its own path or as DEST. Repeatable.",
            valueName: "src[:dest]"))
    var upload: [String] = []
    @Option(
        help: ArgumentHelp(
            "Put the output files of another task or array in /work, or only PATH of them. "
                + "Implies --after, unless --after-any or --after-failure names it. Repeatable.",
            valueName: "task[:path]"))
    var uploadFrom: [String] = []
    @Option(
        help: ArgumentHelp(
            "Keep only the files in /work that match this glob, and copy them to the current "
                + "folder when the task ends. Quote the pattern. Repeatable.",
            valueName: "pattern"))
    var download: [String] = []
    @Option(
        help: ArgumentHelp(
            "In a project, make a path in your home part of the run, as if the command named it: it goes along, "
                + "and what the task writes there comes back. Repeatable.", valueName: "path"))
    var homePath: [String] = []
    @Option(for: \.data) var data: [String]
    @Flag(for: \.delete) var delete: Bool
    @Flag(help: "Keep the files that the task deletes, although magpie.toml has delete = true.")
    var noDelete = false
    @Option(
        help: ArgumentHelp(
            "Send an installed folder, such as a tool or an environment. The task sees it "
                + "at the same path, with its bin first on PATH. What the task writes there does not come back. "
                + "Repeatable.",
            valueName: "dir"))
    var with: [String] = []
    @Flag(
        help: ArgumentHelp(
            "Send the active virtual or conda environment, or else .venv, with its Python and its "
                + "editable installs. In a project or with --here, the one that the command "
                + "resolves into goes without this option."))
    var withEnv = false
    @Flag(help: "Do not send an environment automatically.")
    var withoutEnv = false
    @Flag(help: "In a project, start with an empty ~/.cache, and do not keep it on the node.")
    var noCache = false
    @Flag(help: "Empty the project's ~/.cache on each node, before its next task there.")
    var clearCache = false
    @Option(for: \.checkpoint) var checkpoint: [String]
    @Option(for: \.checkpointEverySeconds) var checkpointEvery: String?
    /// Every checkpoint has the outputs, so this chooses nothing.
    @Flag(help: .private) var checkpointOutputs = false

    /// The project around the current folder, without the keys of `--no-default`.
    func project() throws -> Project? {
        var project = try Project.find()
        try project?.leaveOut(noDefault)
        return project
    }

    func read(into request: inout RunRequest, in project: Project?) throws {
        let switches: KeyValuePairs = [
            "--here": here || project != nil, "--no-project": noProject, "--with-env": withEnv,
            "--without-env": withoutEnv, "--no-cache": noCache, "--no-delete": noDelete,
        ]
        request.typedOptions += switches.filter(\.value).map(\.key) + upload.typed("--upload")
        request.typedOptions +=
            download.typed("--download") + with.typed("--with") + checkpoint.typed("--checkpoint")
        let download = download.map { project?.place(of: $0, isPattern: true) ?? $0 }
        request.typedOptions += homePath.typed("--home-path") + noDefault.typed("--no-default")
        request.files.homePaths = homePath.map {
            $0.isAbsolutePath ? $0 : LocalPath($0).destination
        }
        let checkpoint = checkpoint.map { word in
            guard let place = project?.place(of: word) else { return word }
            guard place == word, word.isAbsolutePath, case let own = TaskCopy.place(of: word),
                own.lies(in: TaskFiles.homeFolder)
            else { return place }
            request.files.homePaths.append(word)
            return own
        }
        (request.files.here, request.files.upload, request.files.download) = (
            here, upload, download
        )
        (request.files.with, request.files.withEnv, request.files.withoutEnv) = (
            with, withEnv, withoutEnv
        )
        (request.files.noCache, request.files.clearsCache) = (noCache, clearCache)
        request.files.noDelete = noDelete
        // In a project, `--data` paths are resolved later, together with the data paths in the
        // project's settings.
        try request.spec.set(
            \.data, from: project == nil ? DataPaths.resolve(data, isHere: here) : data)
        try request.spec.set(\.delete, from: delete)
        try request.spec.set(\.checkpoint, from: checkpoint.first)
        try request.spec.set(\.moreCheckpoints, from: Array(checkpoint.dropFirst()))
        try request.spec.set(\.checkpointEverySeconds, from: checkpointEvery)
    }
}
