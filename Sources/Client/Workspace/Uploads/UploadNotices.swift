import Console
import ControlAPI
import FileTrees
import Glibc
import Model
import OperatingSystem

/// Warns of the files that an upload has omitted.
struct UploadNotices: Sendable {
    /// The folders that a task has besides its inputs: system folders, volumes, home paths and
    /// data sets.
    ///
    /// An uploaded symlink that points into one of them may be valid in the task.
    private let providedFolders: [[String]]
    /// The real paths of the installed folders that are sent.
    private let installed: [String]
    private let home: String?
    private let inHome: [String]
    private let project: Project?
    /// Whether the task is a Slurm job, which has no `--upload`.
    private let isJob: Bool
    /// Whether there is no command yet, as for `init`.
    private let isPreview: Bool

    private static let linkCountMax = 3
    private static let slowLook: Duration = .seconds(5)
    /// The fewest entries for which a slow upload is blamed on the number of files.
    private static let manyEntries: UInt64 = 1_000
    private static let systemFolders = [
        "/usr", "/bin", "/sbin", "/lib", "/lib64", "/etc", "/dev", "/proc", "/sys",
    ]

    init(for spec: SpecView, beside software: SoftwarePlan? = nil, in project: Project? = nil) {
        (self.project, isJob) = (project, spec.command.first == TaskClient.supervisor)
        (home, isPreview) = (spec.localHome, spec.command.isEmpty)
        let volumes = (spec.volumes ?? []).compactMap { try? Quantities.volume($0).target }
        inHome = [spec.localHome, spec.homeLink].compactMap { $0 }.flatMap { home in
            (spec.homePaths ?? []).map { "\(home)/\($0)" }
        }
        providedFolders = (Self.systemFolders + volumes + inHome + DataPaths.all(of: spec)).map {
            LocalPath($0).names
        }
        installed = software?.folders.flatMap(\.sources).map(\.path) ?? []
    }

    /// One line for each kind of omission in `/work`.
    func lines(about result: PackResult) -> [String] {
        let links = result.looseLinks.filter(isLost)
        return skips(in: result) + (line(about: links).map { [$0] } ?? [])
    }

    /// Suggests `client data put`, once per project, if an upload was slow although almost no data
    /// had changed.
    func advice(after result: PackResult, took time: Duration) -> String? {
        guard let project, time > Self.slowLook, result.tree.entryCount >= Self.manyEntries,
            result.reusedSizeBytes >= result.tree.sizeBytes / 100 * 99,
            result.tree.sizeBytes - min(result.tree.sizeBytes, result.reusedSizeBytes)
                < TreeSketch.sizeBytesMin,
            !Memo.advice.add([project.key(for: "data put")]).isEmpty
        else { return nil }
        return
            "looking at the project's \(result.tree.entryCount) files took \(Int(time.seconds)) s; "
            + "to skip a folder of data, store it once with 'client data put NAME DIR', and add to "
            + "\(ProjectFile.name): data = [\"NAME:DIR\"]"
    }

    /// A notice of the files that were not uploaded.
    ///
    /// In a project it lists unreadable files. Elsewhere it lists Git-ignored files, only once.
    func line(about exclusions: [TreePath: Exclusion]) -> String? {
        let paths = exclusions.filter { $0.value == (project == nil ? .git : .unreadable) }.keys
            .sorted().map(\.description)
        func list(_ paths: [String]) -> String {
            paths.prefix(Self.linkCountMax).map(Shell.quoted).listed(of: paths.count)
        }
        guard project == nil else {
            return paths.nonEmpty.map { "left out \(list($0)), which you cannot read" }
        }
        let data = paths.filter {
            !$0.hasPrefix(".")
                && ![".o", ".pyc", ".log", ".egg-info", "~"].contains(where: $0.hasSuffix)
        }
        guard !data.isEmpty, isatty(2) != 0, let folder = LocalPath(".").resolved,
            !Files.exists(ProjectFile.name),
            !Memo.advice.add([BlobDigest(hashing: Array(folder.utf8)).hex]).isEmpty
        else { return nil }
        return "--here leaves behind what Git ignores: \(list(data)); to send that too, and your "
            + "variables, run once: client init"
    }

    /// One line for each kind of omission in an installed folder.
    func lines(about result: PackResult, in folder: String) -> [String] {
        let links = result.looseLinks.filter(isLost)
        guard let first = links.first, let end = LocalPath(first.localPath).resolved else {
            return skips(in: result)
        }
        let wanted = LocalPath(end).type == S_IFDIR ? end : LocalPath(end).parent.path
        let more = links.count > 1 ? " and of \(links.count - 1) more in \(folder)" : ""
        return skips(in: result) + [
            "the target of the link \(FileTreeError.quoted(first.localPath))\(more) is not sent; "
                + "to send it, add: --with \(Shell.quoted(wanted))"
        ]
    }

    func skips(in result: PackResult) -> [String] {
        func skipped(_ paths: [TreePath], count: Int, _ reason: String) -> String? {
            paths.first.map {
                "skipped \($0)\(count > 1 ? " and \(count - 1) more" : ""): \(reason)"
            }
        }
        return [
            skipped(
                result.skipped, count: result.skippedCount,
                "sockets, FIFOs and devices are not uploaded"),
            skipped(result.vanished, count: result.vanishedCount, "deleted during the upload"),
            result.unsteady.text.map {
                "left out \($0), which changed during the upload or cannot be read"
            },
        ].compactMap { $0 }
    }

    func isLost(_ link: LooseLink) -> Bool {
        // R's libraries, such as renv's, go with their links' targets with every command that runs R.
        if isPreview,
            "/\(link.path)".contains("/renv/library/")
                || Files.exists("\(link.localPath)/Meta/package.rds")
        {
            return false
        }
        let place = "\(TaskFiles.directory)/\(link.path.parent)"
        // From the project's own path, a relative link reaches the home too.
        if let project,
            case let end = HomePathFinder.joining(
                link.target, to: "\(project.top)/\(link.path.parent)"),
            project.file.keepsHome(end) || inHome.contains(where: end.lies)
        {
            return false
        }
        let names = LocalPath(LocalPath(link.target, in: place).path).names.reduce(into: [String]())
        {
            if $1 == ".." { _ = $0.popLast() } else { $0.append($1) }
        }
        let isProvided = providedFolders.contains {
            names.starts(with: $0) && (link.target.isAbsolutePath || $0.first == "work")
        }
        let end = installed.isEmpty ? nil : LocalPath(link.localPath).resolved
        return !isProvided && !installed.contains { end?.lies(in: $0) == true }
    }

    private func line(about links: [LooseLink]) -> String? {
        guard !links.isEmpty else { return nil }
        let shown = links.prefix(Self.linkCountMax)
        let names = shown.map {
            "\(FileTreeError.quoted($0.path.shownFromHome)) -> \(FileTreeError.quoted($0.target))"
        }.joined(separator: ", ")
        let options = shown.map(option).distinct.joined(separator: " ")
        guard links.count > 1 else {
            return "the target of the link \(names) is not sent; to send it, "
                + (isJob ? "replace the link with a copy" : "add: \(options)")
        }
        let more = links.count > shown.count ? " and \(links.count - shown.count) more" : ""
        return "the targets of the links \(names)\(more) are not sent; to send them, "
            + (isJob ? "replace each link with a copy" : "name each link: \(options)")
    }

    /// The option that sends a link's target: in the link's place, or for a link in the home at its own.
    private func option(for link: LooseLink) -> String {
        let end = HomePathFinder.joining(link.target, to: LocalPath(link.localPath).parent.path)
        if TreePath.taskHome.contains(link.path), let home, end.lies(in: home),
            !end.lies(in: "\(home)/.cache")
        {
            return "--home-path \(Shell.quoted(end))"
        }
        let place = project?.way(to: "\(link.path)") ?? link.path.description
        let isSame =
            LocalPath(link.localPath).namesInsideFolder?.joined(separator: "/") == place
            || project != nil && LocalPath(link.localPath).resolved == LocalPath(place).resolved
        let word = isSame ? place : "\(link.localPath):\(place)"
        return "--upload \(Shell.quoted(word.hasPrefix("-") ? "./\(word)" : word))"
    }
}
