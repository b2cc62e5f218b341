import Console
import ControlAPI
import Model

/// Maps local paths into a task's container, with links that keep the local paths working.
///
/// Most paths are unchanged. The project becomes `/work`, and other folders under the local `/work`
/// move elsewhere.
struct SoftwareLayout {
    /// The real path of the folder that is sent as `/work`.
    let project: String?
    /// The symlinks that the container needs, as a map from each link's location to its final
    /// target.
    private var passed: [String: String] = [:]
    /// The real paths of the source folders that are mounted under `asidePlace` instead of `/work`.
    private var moved: [String] = []

    private static let asidePlace = "/opt/magpie-sources"
    /// The folders that every container provides itself.
    static let systemFolders = ["/usr", "/bin", "/sbin", "/lib", "/lib64", "/etc"]
    /// Directories that most containers have, so a link cannot replace them.
    private static let usualFolders: Set = [
        "/home", "/media", "/mnt", "/opt", "/root", "/run", "/srv", "/var", "/var/tmp",
    ]
    /// Linux's limit on symlinks in a path.
    private static let linkCountMax = 40

    init(project: String?) {
        self.project = project
    }

    /// Whether the container has a symlink from the project's local path to `/work`.
    ///
    /// A local path inside `/work` gets no symlink: it would form a loop, in which pytest collects
    /// every test repeatedly.
    var linksProject: Bool {
        guard let project else { return false }
        return !project.lies(in: TaskFiles.directory) && !Self.usualFolders.contains(project)
            && SoftwareView.isFree(project) && !isSystem(project, exceptProject: false)
    }

    /// Whether a real path is in a system folder that the container provides itself.
    func isSystem(_ path: String, exceptProject: Bool = true) -> Bool {
        Self.systemFolders.contains(where: path.lies(in:)) && !(exceptProject && isInProject(path))
    }

    func isInProject(_ path: String) -> Bool { project.map(path.lies(in:)) ?? false }

    /// Where a real path is in the container.
    func place(of path: String) -> String {
        if moved.contains(where: path.lies(in:)) { return Self.asidePlace + path }
        guard let project, path.lies(in: project) else { return path }
        return LocalPath("\(TaskFiles.directory)/\(LocalPath(path).below(project))").normalized
    }

    /// Relocates source folders that would lie under `/work` but are not part of the project, so
    /// that pytest does not run their tests.
    mutating func moveAside(sources: [String]) {
        guard project != nil else { return }
        moved = sources.filter { $0.lies(in: TaskFiles.directory) && !isInProject($0) }
    }

    /// Whether the import hooks of editable installs point to paths that the container lacks.
    var breaksHooks: Bool { project != nil && !linksProject || !moved.isEmpty }

    /// Records the symlinks that an absolute path needs in the container; returns its real path.
    @discardableResult
    mutating func reach(_ path: String) -> String? {
        guard let real = LocalPath(path).resolved else { return nil }
        var (done, ahead) = ([String](), LocalPath(path).names[...])
        var linkCount = 0
        while let name = ahead.popFirst(), linkCount <= Self.linkCountMax {
            let here = "/" + (done + [name]).joined(separator: "/")
            if name == ".." {
                _ = done.popLast()
            } else if let target = LocalPath(here).linkTarget {
                passed[here] = LocalPath(here).resolved
                if target.isAbsolutePath { done = [] }
                ahead = (LocalPath(target).names + ahead)[...]
                linkCount += 1
            } else {
                done.append(name)
            }
        }
        return real
    }

    /// The symlinks in `/usr` that the node must provide, since the sent `folders` do not.
    func systemLinks(beside folders: [String]) -> [String] {
        passed.filter { $0.key.lies(in: "/usr") && isSystemLink($0.key, to: $0.value, folders) }
            .keys.sorted()
    }

    /// The links to create in the container, given the sent `folders`; outer ones first.
    func links(beside folders: [String]) -> [TaskSoftware.Link] {
        let needed = passed.filter { link, end in
            !folders.contains(where: link.lies(in:)) && !isSystemLink(link, to: end, folders)
        }
        var targets: [String: String] = [:]
        for (link, end) in needed { targets[place(of: link)] = place(of: end) }
        if let project, linksProject {
            targets[project] = TaskFiles.directory
        } else {
            for path in folders + needed.keys where isInProject(path) && place(of: path) != path {
                targets[path] = place(of: path)
            }
        }
        return targets.sorted { $0.key < $1.key }.map { .init(path: $0.key, target: $0.value) }
    }

    /// Rewrites the paths in an import hook for the container.
    func relocating(_ text: String) -> String {
        func relocating(_ text: String, between separators: ArraySlice<Unicode.Scalar>) -> String {
            guard let separator = separators.first else {
                guard text.isAbsolutePath, let real = LocalPath(text).resolved,
                    isInProject(real) || place(of: real) != real
                else { return text }
                return place(of: real)
            }
            return text.fields(separatedBy: separator)
                .map { relocating($0, between: separators.dropFirst()) }
                .joined(separator: String(separator))
        }
        return relocating(text, between: ["\n", "'", "\""])
    }

    /// Rewrites the `text` of a `.pth` file in the folder `site`: relative paths that would break
    /// in the container become absolute.
    func anchoring(_ text: String, in site: String) -> String {
        /// Resolves `..` lexically, before any symlink, as Python does.
        func path(_ line: String, from folder: String) -> String {
            let names = LocalPath("\(folder)/\(line)").names.reduce(into: [String]()) {
                if $1 == ".." { _ = $0.popLast() } else { $0.append($1) }
            }
            return "/" + names.joined(separator: "/")
        }
        return text.fields(separatedBy: "\n").map { whole -> String in
            let line = String(whole.reversed().drop(while: \.isWhitespace).reversed())
            guard !["/", "#", "import ", "import\t"].contains(where: line.hasPrefix),
                case let local = path(line, from: site),
                place(of: local) != path(line, from: place(of: site)),
                LocalPath(local).type != nil
            else { return whole }
            return place(of: local)
        }.joined(separator: "\n")
    }

    private func isSystemLink(_ link: String, to end: String, _ folders: [String]) -> Bool {
        isSystem(link) && isSystem(end) && !folders.contains(where: end.lies(in:))
    }
}
