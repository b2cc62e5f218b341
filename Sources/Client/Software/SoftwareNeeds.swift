import ControlAPI
import Glibc
import Model

/// Gathers all that chosen folders need to work in a container.
struct SoftwareNeeds {
    private(set) var layout: SoftwareLayout
    private(set) var parts: [SoftwareFolder.Part] = []
    private(set) var environments: [PythonEnvironment] = []
    /// The real paths that go on `PATH`.
    private(set) var searchPath: [String] = []
    /// The real paths of the interpreters that the container must have of its own.
    private(set) var systemFiles: [String] = []
    /// What activation sets; an earlier environment outranks a later one.
    private(set) var variables: [String: String] = [:]
    /// What the task will lack.
    private(set) var warnings: [String] = []

    /// The real path of the user's home.
    private let home: String?

    /// Gathers for the folders at these absolute paths; `names` are other paths that must work.
    ///
    /// - Throws: `InvalidInput` for a folder that cannot be sent.
    init(of folders: [String], names: [String], project: String?, home: String?) throws {
        layout = SoftwareLayout(project: project)
        self.home = home.flatMap { LocalPath($0).resolved }
        for folder in folders {
            guard let real = layout.reach(folder) else { continue }
            guard real != project else {
                throw InvalidInput(
                    "\(folder) is sent as \(TaskFiles.directory), so it cannot be mounted too; "
                        + "install into a folder of its own")
            }
            let bin = LocalPath("\(real)/bin").type == S_IFDIR ? "\(real)/bin" : real
            guard !searchPath.contains(bin) else { continue }
            searchPath.append(bin)
            let environment = PythonEnvironment(at: real)
            parts.append(.init(path: real, interpreter: environment?.interpreter))
            if let environment { try add(environment) }
        }
        for name in names {
            guard let real = LocalPath(name).resolved,
                parts.contains(where: { real.lies(in: $0.path) })
            else { continue }
            layout.reach(name)
        }
    }

    private mutating func add(_ environment: PythonEnvironment) throws {
        environments.append(environment)
        let (prefix, interpreter) = (environment.realPath, environment.interpreter)
        switch environment.kind {
        case .virtual:
            variables.merge(["VIRTUAL_ENV": layout.place(of: prefix)]) { first, _ in first }
        case .conda:
            let activation = CondaActivation(of: prefix, home: home) { warnings.append($0) }
            variables.merge(activation.variables) { first, _ in first }
            for folder in activation.searchPath {
                if let real = layout.reach(folder) { searchPath.append(real) }
            }
        }
        for base in try environment.baseInterpreters() {
            guard let real = layout.reach(base) else { continue }
            if layout.isSystem(real) {
                systemFiles.append(real)
            } else {
                parts += installation(of: real).map { .init(path: $0, interpreter: interpreter) }
            }
        }
        for source in environment.sourceFolders {
            guard let real = layout.reach(source), !layout.isInProject(real), !layout.isSystem(real)
            else { continue }
            if home?.lies(in: real) == true || !SoftwareView.isFree(real) {
                warnings.append(
                    "\(source) is on the Python path of \(prefix), but is too wide to be sent; "
                        + "send the packages in it with --with")
            } else {
                parts.append(.init(path: real, interpreter: interpreter, isSource: true))
            }
        }
    }

    /// The folders that an interpreter was installed into.
    private func installation(of interpreter: String) -> [String] {
        let folder = LocalPath(interpreter).parent
        guard folder.name == "bin" else { return [folder.path] }
        let prefix = folder.parent.path
        // These prefixes hold much more than programs.
        guard [home, home.map { "\($0)/.local" }, layout.project].contains(prefix) else {
            return [prefix]
        }
        return [folder.path, "\(prefix)/lib"].filter { LocalPath($0).resolved == $0 }
    }
}
