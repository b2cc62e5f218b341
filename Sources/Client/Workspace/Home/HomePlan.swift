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
    private(set) var outside = OutsidePaths()

    private let project: Project
    private let words: [String]
    /// The `KEY=VALUE` defaults that keep tools out of the lasting cache.
    private(set) var settings: [String] = []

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
    mutating func chooseModels(_ shell: [String: String], for spec: SpecView) -> String? {
        let own = Dictionary(
            (spec.environment ?? []).compactMap(\.keyAndValue).map { ($0.key, $0.value) }
        ) { $1 }
        let volumes = (spec.volumes ?? []).compactMap { try? Quantities.volume($0).target }
        let cached = CachedModel.all(shell, own: own).filter {
            LocalPath($0.path).resolved?.lies(in: project.top) == false
                && !volumes.contains(where: $0.path.lies)
        }
        guard !cached.isEmpty else { return nil }
        let first = CachedModel.named(in: words.joined(separator: "\n"), among: cached)
        let others = cached.filter { !first.map(\.path).contains($0.path) }
        // A part of a model would hide the whole one that a task with a network keeps on its node.
        let isOffline =
            [nil, "none"].contains(spec.container.network)
            || ![nil, "", "0"].contains(own["HF_HUB_OFFLINE"] ?? shell["HF_HUB_OFFLINE"])
        let named =
            (first + CachedModel.named(in: ProjectCode.text(of: project, and: words), among: others))
            .filter { isOffline || $0.isWhole }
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
        let earlier =
            spec.image == nil && spec.rootfs == nil
            ? EarlierResults(ofProject: project.top).paths(in: home) : []
        let all = named + earlier.filter { !project.file.keepsHome($0) }
        paths = try HomePaths(among: words, named: all, finder)
        outside = OutsidePaths(among: words, visible, home: home, taken: finder.taken)
        if !paths.all.isEmpty || !outside.all.isEmpty, let shared = await shared().nonEmpty {
            finder.taken += shared
            outside = OutsidePaths(among: words, visible, home: home, taken: finder.taken)
            paths = try HomePaths(among: words, named: all, finder)
        }
        let patterns = words.filter { $0.contains("{") && home.name(of: $0) != nil }
        if let filled = Self.filling(patterns, for: spec),
            let own = try? HomePaths(
                among: words.filter { !patterns.contains($0) } + filled, named: all, finder)
        {
            paths = own
            paths.patterns = patterns
        }
        for path in named
        where visible.missing(path) != nil && !paths.contains(LocalPath(path).destination) {
            let file = project.file.personalPaths.contains(path) ? project.personalFile : nil
            throw ClientFailure(
                run:
                    "\(Shell.quoted(path))\(project.file.homePaths.contains(path) ? ", from \(file ?? project.path)," : "") cannot be part of the run, since \(finder.obstacle(to: path))"
            )
        }
        // An image has its own home, and no lasting cache.
        guard spec.image == nil, spec.rootfs == nil else { return }
        let packages = Array(KnownTools.stagingFolders.keys) + KnownTools.privateCaches.keys
        let imports =
            hasPython
            ? ProjectCode.mentioned(
                packages.flatMap { ["import \($0)", "from \($0)"] }, in: project) : []
        func isUsed(_ package: String) -> Bool {
            imports.contains { $0.hasSuffix(" \(package)") }
                || software?.siteFolders.contains { Files.exists("\($0)/\(package)") } == true
        }
        settings = KnownTools.privateCaches.filter { isUsed($0.key) }.values.sorted()
        for (package, folder) in KnownTools.stagingFolders {
            if isUsed(package), !paths.contains(LocalPath("\(home.real)/\(folder)").destination),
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
}
