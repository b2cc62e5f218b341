import Console
import ControlAPI
import Glibc
import Model

/// Decides which local paths are also valid in a project's task.
struct VisiblePaths: Sendable {
    let project: Project
    private let software: SoftwarePlan?
    /// The paths that exist in the task: its own folders and its mounts.
    private var provided: [String]
    /// If set, only paths below this folder can count as missing in the task.
    ///
    /// It is the user's home for a task with an image, since the image is assumed to provide all
    /// other paths.
    private let onlyBelow: String?

    init(
        in project: Project, for spec: SpecView, beside software: SoftwarePlan?, home: String?,
        onNodes: [String] = []
    ) {
        (self.project, self.software) = (project, software)
        var paths = SoftwareLayout.systemFolders + ["/dev", "/proc", "/sys"] + onNodes
        paths += DataPaths.all(of: spec)
        paths += (spec.volumes ?? []).compactMap {
            try? LocalPath(Quantities.volume($0).target).normalized
        }
        paths += (spec.container.tmpfs ?? []).compactMap { $0.fields(separatedBy: ":").first }
        provided = paths
        onlyBelow = spec.image == nil && spec.rootfs == nil ? nil : home
    }

    /// Marks the home paths that are sent with the task as visible.
    mutating func add(_ paths: HomePaths, in home: UserHome) {
        provided += paths.patterns.compactMap(home.name).flatMap { name in
            [home.real, home.link].compactMap { $0.map { "\($0)/\(name)" } }
        }
        provided += paths.all.flatMap { path in
            [home.real, home.link].compactMap { $0.map { "\($0)/\(path.name)" } }
        }
    }

    /// The path in a text such as `sqlite:////data/runs.db`; otherwise the text itself.
    static func path(in text: String) -> String {
        String(text.trimmingPrefix("sqlite:///").trimmingPrefix("file://").trimmingPrefix("file:"))
    }

    /// Resolves `text` to a real local path if the task cannot see that path; otherwise `nil`.
    ///
    /// With `mayBeMade`, its first folder need not exist, if the user could make it.
    func missing(_ text: String, mayBeMade: Bool = false) -> String? {
        let path = LocalPath(Self.path(in: text), in: project.folder)
        guard let first = path.names.first else { return nil }
        guard path.text.isAbsolutePath else {
            let isSeen =
                project.place(of: path.text).isAbsolutePath
                || provided.contains(where: path.destination.lies)
            return isSeen ? nil : path.destination
        }
        // Treat the text as a file path only if its first component exists, since patterns and URL
        // paths also start with `/`.
        let isNew =
            mayBeMade && path.names.count > 1 && access("/", W_OK) == 0
            && first.allSatisfy { $0.isLetter || $0.isNumber || "_-".contains($0) }
        guard isNew || LocalPath("/\(first)").type != nil, path.normalized != "/tmp",
            !(provided + [project.top]).contains(where: path.normalized.lies),
            onlyBelow.map(path.normalized.lies) != false,
            !path.normalized.lies(in: TaskFiles.directory)
                || path.type != nil && path.names.count > 1,
            case let real = path.destination, !real.lies(in: project.top),
            software?.sends(real) != true, software?.sends(path.parent.destination) != true
        else { return nil }
        return real
    }

    /// Rewrites a local path so that it is valid in the task.
    func place(of text: String) -> String {
        let (layout, path) = (
            software?.layout ?? SoftwareLayout(project: project.top), Self.path(in: text)
        )
        guard !layout.linksProject, layout.isInProject(path) else { return text }
        return text.dropLast(path.count) + layout.place(of: path) + (path.hasSuffix("/") ? "/" : "")
    }
}
