import Console
package import ControlAPI
import FileTrees
import Model

/// Which local files and installed folders go with a task, and which files come back.
package struct FileOptions {
    /// The flags `--here`, `--with-env` and `--without-env`.
    package var (here, withEnv, withoutEnv) = (false, false, false)
    /// The flags `--no-cache` and `--clear-cache`.
    package var (noCache, clearsCache) = (false, false)
    /// The values of `--upload`, `--download` and `--with`.
    package var (upload, download, with) = ([String](), [String](), [String]())

    /// The absolute paths in the user's home that were given to `--home-path` or `--checkpoint`.
    package var homePaths: [String] = []
    /// Whether the project's `delete` is off, as by `--no-delete`.
    package var noDelete = false
    /// The flag `--follow`.
    package var follows = false
    /// The value of `--apart`.
    package var apart: String?

    /// For a Slurm job: the command that stands for its script when programs and paths are chosen.
    package var jobWords: [String]?
    /// For a Slurm job: the environments that it activates by itself.
    package var jobEnvironments: [String] = []

    /// For a retry: whether the local copies of the checkpoint folders stay here.
    var omitsCheckpoints = false
    /// For a retry: the absolute paths in the home that count as if the command named them.
    var mentionedPaths: [String] = []

    /// The project that `--here` sends; if `nil`, it sends the current folder.
    package var project: Project?

    /// Options that send nothing.
    package init() {}

    /// Whether the user has asked for installed folders.
    var namesSoftware: Bool { withEnv || !with.isEmpty }

    /// Whether an attached run copies the task's files to the current folder.
    var returnsFiles: Bool { here || !download.isEmpty }

    /// The local folder that becomes `/work`, relative to the current folder.
    var top: String { project?.way() ?? "." }

    /// Parses the `--upload` values, whose paths are relative to `folder`.
    func sources(in folder: String) throws -> [PackSource] {
        try upload.map { try UploadSource.parse($0, in: folder, project: project) }
    }

    /// The spec's `files` before uploads are added; `nil` if the task needs no `/work`.
    package func view(for spec: SpecView, importsFiles: Bool) throws -> FilesView? {
        guard !(withEnv && withoutEnv) else {
            throw ClientFailure(
                run: "--with-env cannot be combined with --without-env; omit one of them")
        }
        guard project != nil || homePaths.isEmpty else {
            throw ClientFailure(
                run:
                    "--home-path: only a project's task has your home; see 'client init', or use --upload"
            )
        }
        guard project != nil || !clearsCache else {
            throw ClientFailure(
                run: "--clear-cache: only a project has a cache on the nodes; see 'client init'")
        }
        try checkReturn(of: spec)
        guard !noDelete || spec.delete != true else {
            throw ClientFailure(
                run: "--delete cannot be combined with --no-delete; omit one of them")
        }
        guard spec.sync != true || here && !follows && LocalUser.current.journals != nil else {
            throw ClientFailure(
                run: !here
                    ? "--sync sends the edits in a project's folder; see 'client init', or add --here"
                    : follows
                        ? "--sync cannot be combined with --follow, since it brings files back itself; omit one of them"
                        : "--sync works neither inside a task nor without HOME")
        }
        guard here || spec.delete != true else {
            throw ClientFailure(run: "--delete applies to the folder that --here sends; add --here")
        }
        guard
            returnsFiles || namesSoftware || importsFiles || !upload.isEmpty
                || spec.checkpoint != nil || spec.data != nil
        else { return nil }
        let view = FilesView(download: download.map(Self.relative).nonEmpty)
        do {
            _ = try (view.files(), DownloadGlobs(view.download ?? []))
        } catch {
            throw ClientFailure(run: "--download: \(error)")
        }
        return view
    }

    private func checkReturn(of spec: SpecView) throws {
        if !returnsFiles, follows || apart != nil {
            throw ClientFailure(
                run:
                    "\(follows ? "--follow" : "--apart"): no files come back outside a project; add --here or --download"
            )
        }
        guard let apart else { return }
        let causes: KeyValuePairs = [
            "needs a folder's name": apart.isEmpty,
            "needs an array; add --grid NAME=VALUES or --array INDICES": spec.array == nil,
            "cannot be combined with --chunk, since the members of a chunk share their files":
                spec.array?.chunk ?? 1 > 1,
            "cannot be combined with --delete, since it leaves your own files alone": spec.delete
                == true,
        ]
        if let (cause, _) = causes.first(where: \.value) {
            throw ClientFailure(run: "--apart \(cause)")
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
