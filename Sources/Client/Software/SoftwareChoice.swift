import ControlAPI
import FileTrees
import Glibc
import Model

/// Which installed folders a run sends: those that its flags name, and the one that its command needs.
struct SoftwareChoice {
    /// The absolute paths of the folders, in the order in which they go on `PATH`.
    private(set) var folders: [String] = []
    /// The absolute path of the `uv` that goes along.
    private(set) var uv: String?
    /// The environment that `--with-env` would add, if a failure may be for lack of it.
    private(set) var omitted: String?
    /// The real path of the folder that is sent as `/work`.
    let project: String?
    /// The places in `/work` that `--upload` names.
    let uploads: [String]
    let command: LocalCommand

    private let folder: String
    private let variables: [String: String]

    /// Programs that are likely to start Python.
    private static let starters: Set = ["python", "pytest", "uv", "sh", "bash", "zsh", "make"]

    /// Chooses for a run in the absolute `folder`, from a shell with these variables.
    ///
    /// - Throws: `ClientFailure` if a flag names nothing.
    init(
        _ files: FileArguments, for spec: SpecView, in folder: String, variables: [String: String]
    ) throws {
        (self.folder, self.variables) = (folder, variables)
        let sources = try files.upload.map { try UploadSource.parse($0, in: folder) }
        let top = files.here ? folder : sources.first(where: \.destination.isRoot)?.path
        project = top.flatMap { LocalPath($0).resolved }
        uploads = sources.map { "\(TaskFiles.directory)/\($0.destination)" }
        // With an image, the command is one of the image's programs.
        let hasOwnRoot = spec.image != nil || spec.rootfs != nil
        let searchPath = variables["PATH"]?.fields(separatedBy: ":") ?? []
        command = LocalCommand(
            spec.command, in: folder, searchPath: hasOwnRoot && !files.withEnv ? [] : searchPath)
        if files.here, !files.withoutEnv, let own = projectEnvironment(for: spec) {
            folders.append(own.path)
        }
        if files.withEnv {
            guard let wanted = wantedEnvironment else {
                throw ClientFailure(
                    run: "--with-env: no environment is active, and there is no .venv here; "
                        + "activate one, or name it with --with DIR")
            }
            folders.append(wanted.path)
        }
        folders += try files.with.map { try Self.named($0, in: folder) }
        if folders.contains(where: { PythonEnvironment(at: $0) != nil }) {
            // A Makefile or a script may call uv, too.
            let isLocked = files.withEnv && LocalPath("uv.lock", in: folder).type != nil
            uv = command.uv
            if uv == nil, isLocked {
                uv = LocalCommand.find("uv", in: folder, searchPath: searchPath)
            }
        } else if !files.withoutEnv, !hasOwnRoot, let wanted = wantedEnvironment,
            mayNeed(wanted, spec.command)
        {
            omitted = wanted.path
        }
    }

    /// The environment that `--with-env` means.
    private var wantedEnvironment: PythonEnvironment? {
        uvEnvironment ?? PythonEnvironment(activeIn: variables)
            ?? PythonEnvironment(at: "\(folder)/.venv")
    }

    /// The environment that the command's `uv run` would use for its project.
    private var uvEnvironment: PythonEnvironment? {
        guard command.uv != nil else { return nil }
        let names = LocalPath(folder).names
        // The members of a workspace share the environment at its top.
        return (0...names.count).reversed().lazy
            .map { "/" + names[..<$0].joined(separator: "/") }
            .filter { $0 == folder || LocalPath("pyproject.toml", in: $0).type != nil }
            .map { LocalPath(variables["UV_PROJECT_ENVIRONMENT"] ?? ".venv", in: $0).path }
            .compactMap(PythonEnvironment.init(at:)).first
    }

    /// The environment in the project that the command runs from, unless the task gets it otherwise.
    private func projectEnvironment(for spec: SpecView) -> PythonEnvironment? {
        guard let project else { return nil }
        let layout = SoftwareLayout(project: project)
        let volumes = (spec.volumes ?? []).compactMap { try? Quantities.volume($0).target }
        let linked = LocalPath("\(project)/.venv").resolved
        let used = [uvEnvironment] + command.programs.map(PythonEnvironment.init(holding:))
        return used.compactMap { $0 }.first { environment in
            let real = environment.realPath
            let parent = LocalPath(environment.path).parent.resolved ?? real
            let isInside = real.lies(in: project) || parent.lies(in: project) || real == linked
            return isInside && !project.lies(in: real)
                && !uploads.contains { $0.lies(in: layout.place(of: real)) }
                && !volumes.contains { real.lies(in: LocalPath($0).normalized) }
        }
    }

    private func mayNeed(_ environment: PythonEnvironment, _ words: [String]) -> Bool {
        let isUsed = command.programs.contains {
            PythonEnvironment(holding: $0)?.realPath == environment.realPath
        }
        guard !isUsed, !environment.isCondaRoot else { return isUsed }
        let names = (words.prefix(1) + command.programs).compactMap { LocalPath($0).name }
        return names.contains { Self.starters.contains(String($0.prefix(while: \.isLetter))) }
            || words.first.map { LocalPath("\(environment.path)/bin/\($0)").type } == S_IFREG
    }

    private static func named(_ word: String, in folder: String) throws -> String {
        let path = LocalPath(word, in: folder)
        let subject = "--with \(RunLine.quoted(word))"
        guard let type = path.type, access(path.path, R_OK) == 0 else {
            throw ClientFailure(
                run: "\(subject): cannot read it: \(String(cString: strerror(errno)))")
        }
        guard type == S_IFDIR else {
            throw ClientFailure(run: "\(subject): not a folder; name its folder, or use --upload")
        }
        return path.path
    }
}
