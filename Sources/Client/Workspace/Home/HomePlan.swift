import Console
import ControlAPI
import FileTrees
import Foundation
import Model
import OperatingSystem

/// The paths and models that a project's run uploads from the user's home, or copies back to it.
struct HomePlan: Sendable {
    let home: UserHome
    /// The cached models that are mentioned in the command or in the project's code.
    private(set) var models: [CachedModel] = []
    private(set) var paths = HomePaths()

    private let project: Project
    private let words: [String]

    /// The maximum array size for expanding a path's placeholders once per array member.
    ///
    /// A larger array uses the path's enclosing folder instead.
    private static let memberCountMax = 200
    /// The maximum number of cached models uploaded because the command or code mentions them.
    private static let modelCountMax = 24

    /// Plans a task's home; `words` are the command's path-like arguments and option values.
    init(of project: Project, in home: UserHome, words: [String]) {
        (self.project, self.home, self.words) = (project, home, words)
    }

    /// Selects the cached models to upload; returns a warning if there are too many.
    mutating func chooseModels(_ shell: [String: String]) -> String? {
        let cached = CachedModel.all(shell).filter {
            LocalPath($0.path).resolved?.lies(in: project.top) == false
        }
        guard !cached.isEmpty else { return nil }
        let (command, code) = (
            words.joined(separator: "\n"), ProjectCode.text(of: project, and: words)
        )
        let named =
            cached.filter { $0.isNamed(in: command) }
            + cached.filter { !$0.isNamed(in: command) && $0.isNamed(in: code) }
        models = Array(named.prefix(Self.modelCountMax))
        return named.dropFirst(Self.modelCountMax).first.map {
            "only \(Self.modelCountMax) of the \(named.count) cached models that the project names go along; "
                + "for another, add: --with \(Shell.quoted($0.path))"
        }
    }

    /// Selects the home paths to upload and copy back; `shared` lists the nodes' shared folders.
    mutating func choosePaths(
        _ visible: VisiblePaths, for spec: SpecView, named: [String],
        beside software: SoftwarePlan?,
        hasPython: Bool, shell: [String: String], shared: () async -> [String]
    ) async throws {
        // The node itself makes the link by which the shell has reached the project.
        let logical = LocalPath(shell["PWD"] ?? "/").ancestry.first {
            $0 != project.top && LocalPath($0).resolved == project.top
        }
        var finder = HomePathFinder(
            home: home, visible: visible,
            checkpoints: spec.checkpointFolders.compactMap { try? TreePath($0) },
            projectLink: logical.flatMap(home.name))
        finder.taken = software?.places ?? []
        paths = try HomePaths(among: words, named: named, finder)
        if !paths.all.isEmpty, let shared = await shared().nonEmpty {
            finder.taken += shared
            paths = try HomePaths(among: words, named: named, finder)
        }
        let patterns = words.filter { $0.contains("{") && home.name(of: $0) != nil }
        if let filled = Self.filling(patterns, for: spec),
            let own = try? HomePaths(
                among: words.filter { !patterns.contains($0) } + filled, named: named, finder)
        {
            paths = own
            paths.patterns = patterns
        }
        for path in named
        where visible.missing(path) != nil && !paths.contains(LocalPath(path).destination) {
            throw ClientFailure(
                run:
                    "\(Shell.quoted(path)) cannot be part of the run: that takes a path in your home, outside "
                    + "~/.cache, that holds neither the project, an environment nor Magpie's own files; to send a folder "
                    + "one way, use --with")
        }
        for (package, folder) in KnownTools.stagingFolders {
            let sites = software?.siteFolders ?? []
            let isUsed =
                sites.contains { Files.exists("\($0)/\(package)") }
                || hasPython && !ProjectCode.mentioned(["import \(package)"], in: project).isEmpty
            if isUsed, !paths.contains(LocalPath("\(home.real)/\(folder)").destination),
                visible.missing("\(home.real)/\(folder)") != nil,
                !finder.taken.contains(where: "\(home.real)/\(folder)".lies)
            {
                paths.addOutput(folder, in: home)
            }
        }
    }

    /// Expands the placeholders in `words` for each array member; `nil` unless the array is small.
    private static func filling(_ words: [String], for spec: SpecView) -> [String]? {
        guard !words.isEmpty,
            let indices = spec.array.flatMap({ try? IndexRanges($0.indices).indices }),
            indices.count <= memberCountMax
        else { return nil }
        let grid = try? spec.checkedGrid()
        return indices.flatMap { index in
            let values = zip(grid?.names ?? [], grid?.values(of: index) ?? []).map {
                ("{\($0)}", $1)
            }
            let own =
                spec.indexArgument == true && spec.replaceInWords == true
                ? [("{}", "\(index)")] : []
            return words.map { word in
                (values + own).reduce(word) { $0.replacing($1.0, with: $1.1) }
            }
        }
    }

    /// A notice that lists the models that are sent with this project for the first time.
    var modelNotice: String? {
        let new = Memo.advice.add(models.map { project.key(for: $0.path) })
        return models.filter { new.contains(project.key(for: $0.path)) }.map { $0.names[0] }
            .nonEmpty.map {
                "sending \($0.joined(separator: ", ")) from your model cache, since the command or the code names "
                    + "\($0.count == 1 ? "it" : "them"); --without-env sends none"
            }
    }
}
