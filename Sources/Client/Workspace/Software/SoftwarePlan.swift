import Console
import ControlAPI
import FileTrees
import Glibc
import Model

/// The installed folders that a task gets, and the spec changes they need.
package struct SoftwarePlan: Sendable {
    private(set) var folders: [SoftwareFolder] = []
    /// The task's software spec; the installed folders' trees are added after their upload.
    private(set) var software = TaskSoftware()
    /// The variables that activation sets, as `KEY=VALUE`.
    private(set) var variables: [String] = []
    /// The program's path in the container, if the command gives a path into a sent folder.
    private(set) var program: String?
    private(set) var warnings: [String]
    /// The real paths of the folders from which Python imports sources.
    let moduleFolders: [String]
    /// The real paths of the folders with Python's installed packages.
    let siteFolders: [String]
    let layout: SoftwareLayout
    /// Whether an environment or an interpreter of this machine is among the folders.
    let hasInterpreter: Bool

    /// The container folder in which the `uv` executable is mounted by itself, since its local
    /// folder, such as `~/.local/bin`, also holds other programs.
    package static let uvPlace = "/opt/magpie-uv"

    /// Plans which installed folders to send, if any, by querying interpreters and activating
    /// conda.
    ///
    /// - Throws: `InvalidInput` or `FileTreeError` for what cannot be sent.
    init(_ choice: SoftwareChoice, command: [String]) throws {
        var needs = try SoftwareNeeds(of: choice, project: choice.project)
        // If a sent folder contains the project, the container cannot have a symlink from the
        // project's local path to /work.
        if needs.parts.contains(where: { choice.project?.lies(in: $0.top) == true }) {
            needs = try SoftwareNeeds(of: choice, project: nil)
        }
        let paths = needs.parts.map(\.top).distinct
        let tops = paths.filter { path in !paths.contains { $0 != path && path.lies(in: $0) } }
        var layout = needs.layout
        layout.moveAside(
            sources: tops.filter { top in
                needs.parts.allSatisfy { $0.kind == .source || !$0.path.lies(in: top) }
            })
        (self.layout, moduleFolders) = (layout, needs.moduleFolders)
        (warnings, siteFolders) = (needs.warnings.distinct, needs.siteFolders)
        hasInterpreter = needs.sendsInterpreter
        let rules = IgnoreContext(environment: choice.variables) { Output.notice($0) }
        guard !tops.isEmpty || !choice.models.isEmpty || choice.fromHome?.plotSettings != nil else {
            return
        }
        folders = try tops.map {
            try SoftwareFolder(
                at: $0, place: layout.place(of: $0), parts: needs.parts, of: needs, rules: rules)
        }
        software.links = layout.links(beside: tops)
        software.searchPath = needs.searchPath.distinct.map(layout.place)
        // Require this machine's architecture only if programs are sent.
        if needs.sendsPrograms { software.architecture = "\(Architecture.current)" }
        software.systemFiles = (needs.systemFiles + layout.systemLinks(beside: tops)).distinct
            .filter { file in
                !tops.contains(where: file.lies(in:))
            }
        variables = needs.variables.sorted { $0.key < $1.key }.map { "\($0.key)=\($0.value)" }
        try relocateHooks(of: needs)
        if let file = choice.fromHome?.plotSettings {
            folders.append(
                try SoftwareFolder(
                    at: LocalPath(file).parent.path, place: HomeSoftware.plotPlace,
                    parts: [.init(path: file)], of: needs, rules: rules))
            variables.append("MATPLOTLIBRC=\(HomeSoftware.plotPlace)")
        }
        for model in choice.models
        where !sends(model.path)
            && !places.contains(where: { model.place.lies(in: $0) || $0.lies(in: model.place) })
        {
            folders.append(
                try SoftwareFolder(
                    at: model.path, place: model.place, parts: model.parts, of: needs, rules: rules)
            )
        }
        if let uv = choice.uv, let environment = needs.environments.first {
            try add(uv: uv, for: layout.place(of: environment.realPath), needs, rules)
        }
        if command.first?.utf8.contains(UInt8(ascii: "/")) == true,
            let first = choice.command.programs.first
        {
            program =
                first == choice.uv
                ? "uv"
                : place(ofProgram: first) ?? LocalPath(first).resolved.flatMap(place(ofProgram:))
        }
        try check(against: choice.uploads)
    }

    /// The paths in `/work` that installed folders and their symlinks occupy; uploads avoid them.
    var takenPaths: [TreePath] { places.compactMap { try? TreePath($0) } }

    /// Whether a real path is in a sent folder.
    func sends(_ real: String) -> Bool {
        folders.contains { $0.sources.contains { real.lies(in: $0.path) } }
    }

    /// The task's software spec, completed with the uploaded `trees` of its installed folders.
    func view(with trees: [FileTree]) -> SoftwareView {
        var software = software
        software.folders = zip(folders, trees).map { .init(path: $0.place, tree: $1) }
        return SoftwareView(software)
    }

    /// The container paths of the installed folders and of their symlinks.
    var places: [String] { folders.map(\.place) + software.links.map(\.path) }

    /// Rewrites the source paths of Python's editable installs, if a symlink in the container
    /// cannot keep those paths valid.
    private mutating func relocateHooks(of needs: SoftwareNeeds) throws {
        let hooks = needs.siteFolders.distinct.flatMap { LocalPath($0).entries }.filter {
            $0.hasSuffix(".pth") || $0.hasSuffix("_finder.py") && $0.contains("/__editable__")
        }
        for hook in hooks {
            guard
                let text = LocalPath(hook).content().flatMap({
                    String(validating: $0, as: UTF8.self)
                })
            else { continue }
            var relocated = layout.breaksHooks ? layout.relocating(text) : text
            if hook.hasSuffix(".pth") {
                relocated = layout.anchoring(relocated, in: LocalPath(hook).parent.path)
            }
            guard relocated != text,
                let index = folders.firstIndex(where: { hook.lies(in: $0.path) })
            else { continue }
            try folders[index].replace(hook, with: relocated)
        }
    }

    private mutating func add(
        uv: String, for environment: String, _ needs: SoftwareNeeds, _ rules: IgnoreContext
    ) throws {
        // Stop uv from syncing: the node may have no network, and changes would be discarded.
        variables += ["UV_NO_CACHE=1", "UV_NO_SYNC=1", "UV_PROJECT_ENVIRONMENT=\(environment)"]
        guard let real = LocalPath(uv).resolved,
            !software.searchPath.contains(where: { directory in
                folders.contains { "\($0.path)/bin/uv" == real && "\($0.place)/bin" == directory }
            })
        else { return }
        guard LocalPath(real).name == "uv",
            LocalPath(real).content(sizeBytesMax: 2) != Array("#!".utf8)
        else {
            return warnings.append(
                "\(uv) only starts the real uv, so it is not sent; put that one first on PATH")
        }
        folders.append(
            try SoftwareFolder(
                at: LocalPath(real).parent.path, place: Self.uvPlace, parts: [.init(path: real)],
                of: needs,
                rules: rules))
        software.searchPath.append(Self.uvPlace)
    }

    /// A program's path in the container.
    ///
    /// If the program itself is a symlink, it is not resolved, so that Python finds its virtual
    /// environment.
    private func place(ofProgram path: String) -> String? {
        guard let folder = LocalPath(path).parent.resolved, let name = LocalPath(path).name,
            folders.contains(where: { $0.place != Self.uvPlace && folder.lies(in: $0.path) })
        else { return nil }
        // Run the project's copy of the program, in /work, even if an uploaded source folder also
        // contains the program.
        let isSource = folders.flatMap(\.sources).filter { folder.lies(in: $0.path) }
            .allSatisfy(\.usesIgnoreRules)
        return isSource ? nil : layout.place(of: "\(folder)/\(name)")
    }

    private func check(against uploads: [String]) throws(InvalidInput) {
        for place in places {
            guard let upload = uploads.first(where: { $0.lies(in: place) }) else { continue }
            throw InvalidInput(
                "\(place) is sent as an installed folder; omit the --upload to \(upload)")
        }
        let empty = FileTree(digest: BlobDigest(hashing: []), sizeBytes: 0, entryCount: 0)
        _ = try view(with: folders.map { _ in empty }).software()
    }
}
