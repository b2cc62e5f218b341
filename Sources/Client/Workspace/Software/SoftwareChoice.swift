import Console
package import ControlAPI
import FileTrees
import Glibc
import Model
import OperatingSystem

/// The installed folders that a run sends: those that its flags name or its command uses.
package struct SoftwareChoice {
    /// The absolute paths of the folders, in the order in which they go on `PATH`.
    private(set) var folders: [String] = []
    /// The environments that are sent, but neither activated nor put on `PATH`.
    private(set) var inactive: [PythonEnvironment] = []
    /// The absolute path of the `uv` to send.
    private(set) var uv: String?
    /// The Python interpreter that the command runs, if it belongs to no environment.
    private(set) var python: String?
    /// If the command runs R: its `Rscript` program, and the options that select start-up files.
    private(set) var r: (program: String, options: [String])?
    /// What a project's script needs to activate a conda environment by itself.
    private(set) var conda: ScriptActivation?
    private(set) var fromHome: HomeSoftware?
    /// The cached models to mount, each with its local folder and its path in the container.
    var models: [(path: String, place: String, parts: [SoftwareFolder.Part])] = []
    /// The user's own programs that the command runs, which may need shared libraries.
    private(set) var binaries: [String] = []
    /// An unsent environment that the command may need; `--with-env` would add it.
    package private(set) var omitted: String?
    /// The real path of the folder that is sent as `/work`.
    let project: String?
    /// The destinations of `--upload` in `/work`.
    let uploads: [String]
    /// The mount points of the task's volumes.
    let volumes: [String]
    /// The real paths in the home that go whole, by `--home-path` or an answer.
    let homePaths: [String]
    private(set) var command: LocalCommand
    /// The shell's variables, with search paths such as `PYTHONPATH` overridden by `--env`.
    private(set) var variables: [String: String]

    private let folder: String
    private let words: [String]

    /// Programs that are likely to start Python.
    private static let starters: Set = [
        "python", "pytest", "uv", "sh", "bash", "zsh", "make", TaskClient.supervisorName,
    ]
    private static let rOptions: Set = ["--vanilla", "--no-environ", "--no-init-file"]
    /// The maximum number of programs passed to `ldd`.
    private static let binaryCountMax = 16

    /// Chooses the folders for a run in the absolute `folder`, given the shell's `variables`.
    ///
    /// - Throws: `ClientFailure` if a flag refers to something that does not exist.
    package init(
        _ files: FileOptions, for spec: SpecView, in folder: String, variables: [String: String],
        tool: String? = nil
    ) throws {
        (self.folder, self.variables, words) = (folder, variables, spec.command)
        let sources = try files.sources(in: folder)
        let top =
            files.here
            ? files.project?.top ?? folder : sources.first(where: \.destination.isRoot)?.path
        project = top.flatMap { LocalPath($0).resolved }
        uploads = sources.map { "\(TaskFiles.directory)/\($0.destination)" }
        volumes = (spec.volumes ?? []).compactMap { try? Quantities.volume($0).target }
        homePaths = files.homePaths.compactMap { LocalPath($0).resolved }
            .map { LocalPath($0).normalized }
        // With an image, the command comes from the image, so the local PATH is normally ignored.
        let hasOwnRoot = spec.image != nil || spec.rootfs != nil
        let searchPath = variables["PATH"]?.fields(separatedBy: ":") ?? []
        let commandPath = hasOwnRoot && !files.withEnv ? [] : searchPath
        let home = variables["HOME"]
        command = LocalCommand(words, in: folder, searchPath: commandPath, home: home)
        for case let (key, value)? in (spec.environment ?? []).map(\.keyAndValue)
        where ShellVariables.searchPaths.contains(key) {
            self.variables[key] = value
        }
        var files = files
        if spec.sync == true, !hasOwnRoot { addShellEnvironment(to: &files, searchPath) }
        let named = try namedFolders(files)
        let isAutomatic = files.here && !files.withoutEnv
        let own = isAutomatic ? usedEnvironments.first { isInProject($0) && isWanted($0) } : nil
        folders = (own.map { [$0.path] } ?? []) + named
        if !named.isEmpty {
            // Resolve the command again: these folders come first on the task's PATH.
            let bins = folders.flatMap { ["\($0)/bin", $0] }
            command = LocalCommand(words, in: folder, searchPath: bins + commandPath, home: home)
        }
        if !hasOwnRoot, !files.withoutEnv, files.here || files.namesSoftware {
            if files.project != nil {
                conda = ScriptActivation(in: command, from: folder, variables: variables)
            }
            chooseForCommand(sendsEnvironment: files.here && own == nil)
            if files.here { chooseForScripts() }
            for environment in conda?.environments ?? [] { add(environment) }
            inactive = files.jobEnvironments.compactMap(PythonEnvironment.init(at:)).filter(
                isWanted)
            if let project = files.project {
                fromHome = HomeSoftware(
                    for: self, tool: tool, workflow: files.jobWords == nil ? nil : project)
            }
            folders += fromHome?.prefixes.distinct ?? []
            binaries += fromHome?.programs.prefix(Self.binaryCountMax) ?? []
        }
        if folders.contains(where: { PythonEnvironment(at: $0) != nil }) {
            // Also send uv if the folder has a uv.lock, since a Makefile or script may call uv.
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

    /// Whether there is nothing to send or inspect.
    var isEmpty: Bool {
        folders.isEmpty && python == nil && r == nil && binaries.isEmpty && models.isEmpty
            && fromHome?.settings.isEmpty != false && inactive.isEmpty
    }

    /// The folders that the command's scripts are in, which Python puts on its path.
    var scriptFolders: [String] {
        words.filter { $0.hasSuffix(".py") }
            .compactMap { LocalPath($0, in: folder).resolved.map { LocalPath($0).parent.path } }
    }

    private func namedFolders(_ files: FileOptions) throws -> [String] {
        let others = try files.with.map { try Self.named($0, in: folder) }
        guard files.withEnv else { return others }
        guard let wanted = wantedEnvironment else {
            throw ClientFailure(
                run: "--with-env: no environment is active, and there is no .venv here; "
                    + "activate one, or name it with --with DIR")
        }
        return [wanted.path] + others
    }

    /// Asks for the environment that the shell's `python3` has, since the commands of a later `exec` are unknown.
    private func addShellEnvironment(to files: inout FileOptions, _ searchPath: [String]) {
        let named = files.with.compactMap { PythonEnvironment(at: LocalPath($0, in: folder).path) }
        guard !files.withoutEnv, usedEnvironments.isEmpty, named.isEmpty else { return }
        if let wanted = wantedEnvironment {
            if isWanted(wanted) { files.withEnv = true }
        } else if let bin = searchPath.first(where: { Files.exists("\($0)/python3") }),
            let found = PythonEnvironment(at: LocalPath(bin).parent.path), isWanted(found)
        {
            files.with.append(found.path)
        }
    }

    private mutating func chooseForCommand(sendsEnvironment: Bool) {
        let programs = command.programs + command.mentioned
        if let used = usedEnvironments.first {
            if sendsEnvironment { add(used) }
        } else if sendsEnvironment {
            python = programs.lazy.compactMap(Self.python(behind:)).first
        }
        let rscripts = programs.filter { ["R", "Rscript"].contains(LocalPath($0).name) }
            .map { "\(LocalPath($0).parent.path)/Rscript" }
        if sendsEnvironment || !folders.isEmpty, let program = rscripts.first {
            r = (program, words.filter(Self.rOptions.contains))
        }
        let sent = (folders + [project].compactMap { $0 }).compactMap { LocalPath($0).resolved }
        let own = programs.filter { PythonEnvironment(holding: $0) == nil && $0 != python }
            .compactMap { LocalPath($0).resolved }.filter { sent.contains(where: $0.lies(in:)) }
        binaries = Array(own.distinct.prefix(Self.binaryCountMax))
    }

    private mutating func chooseForScripts() {
        if command.isOpenEnded, let active = PythonEnvironment(activeIn: variables),
            !active.isCondaRoot, !folders.contains(where: { PythonEnvironment(at: $0) != nil })
        {
            add(active)
        }
        for environment in command.activated.compactMap(PythonEnvironment.init(holding:)) {
            add(environment)
        }
        for path in command.programs + command.mentioned + ArgumentPaths.parts(of: words)
        where Self.isUsers(path) {
            if let active = PythonEnvironment(around: path, activeIn: variables),
                // Conda's base has common tools, which a script may only seem to use.
                !active.isCondaRoot || LocalPath(path).parent.path != "\(active.path)/bin"
            {
                add(active)
            }
        }
    }

    private mutating func add(_ environment: PythonEnvironment) {
        let isChosen = folders.contains { LocalPath($0).resolved == environment.realPath }
        if !isChosen, isWanted(environment) { folders.append(environment.path) }
    }

    /// The program itself if it is Python; for a pyenv shim, the `python3` shim beside it.
    private static func python(behind program: String) -> String? {
        guard !LocalCommand.isPython(program) else { return program }
        let (path, python) = (LocalPath(program), "\(LocalPath(program).parent.path)/python3")
        let isOfPyenv = path.content(sizeBytesMax: 1_024)?.contains(Array("PYENV_ROOT".utf8))
        return path.parent.name == "shims" && isOfPyenv == true ? python : nil
    }

    /// The environment that `--with-env` sends.
    private var wantedEnvironment: PythonEnvironment? {
        uvEnvironment ?? PythonEnvironment(activeIn: variables)
            ?? PythonEnvironment(at: "\(folder)/.venv")
            ?? project.flatMap { PythonEnvironment(at: "\($0)/.venv") }
    }

    /// The environment that the command's `uv run` would use for its project.
    private var uvEnvironment: PythonEnvironment? {
        guard command.uv != nil else { return nil }
        let parts = words.flatMap { $0.keyAndValue.map { [$0.key, $0.value] } ?? [$0] }
        func value(of option: String) -> String? { parts.drop { $0 != option }.dropFirst().first }
        let start = LocalPath(value(of: "--directory") ?? ".", in: folder).path
        let named = value(of: "--project") ?? variables["UV_PROJECT"] ?? "."
        // The path may not exist, since `--project` may be an option of the user's program rather
        // than of uv.
        let top = LocalPath(named, in: start).resolved ?? folder
        let names = LocalPath(top).names
        // Search upwards: a uv workspace's projects share the environment at its root.
        return (0...names.count).reversed().lazy
            .map { "/" + names[..<$0].joined(separator: "/") }
            .filter { $0 == top || LocalPath("pyproject.toml", in: $0).type != nil }
            .map { LocalPath(variables["UV_PROJECT_ENVIRONMENT"] ?? ".venv", in: $0).path }
            .compactMap(PythonEnvironment.init(at:)).first
    }

    /// The environments that hold the command's programs, the likeliest first.
    private var usedEnvironments: [PythonEnvironment] {
        // Count conda's base environment only if the command mentions its Python. The base
        // environment is often active, and also provides common tools like `xz`.
        let mentioned = command.mentioned.filter(Self.isUsers).compactMap { program in
            PythonEnvironment(holding: program)
                .flatMap { $0.isCondaRoot && !LocalCommand.isPython(program) ? nil : $0 }
        }
        return (uvEnvironment.map { [$0] } ?? [])
            + command.programs.filter(Self.isUsers).compactMap(PythonEnvironment.init(holding:))
            + mentioned
    }

    /// Whether a program is the user's, and not this client, which a task gets from its node.
    private static func isUsers(_ program: String) -> Bool {
        let (names, real) = (["client", "magpie"], LocalPath(LocalPath(program).destination))
        return !names.contains(real.name ?? "")
            || !names.allSatisfy { Files.exists("\(real.parent.path)/\($0)") }
    }

    private func isInProject(_ environment: PythonEnvironment) -> Bool {
        guard let project else { return false }
        let real = environment.realPath
        let parent = LocalPath(environment.path).parent.resolved ?? real
        return real.lies(in: project) || parent.lies(in: project)
            || real == LocalPath("\(project)/.venv").resolved
    }

    /// Whether an environment must be sent, since no upload or volume provides it.
    private func isWanted(_ environment: PythonEnvironment) -> Bool {
        let (real, layout) = (environment.realPath, SoftwareLayout(project: project))
        return project?.lies(in: real) == false && !volumes.contains(where: real.lies(in:))
            && !uploads.contains { $0.lies(in: layout.place(of: real)) }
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

    static func named(_ word: String, in folder: String) throws -> String {
        let path = LocalPath(word, in: folder)
        let subject = "--with \(Shell.quoted(word))"
        guard let type = path.type, access(path.path, R_OK) == 0 else {
            throw ClientFailure(run: "\(subject): cannot read it: \(errorText())")
        }
        guard type == S_IFDIR else {
            throw ClientFailure(run: "\(subject): not a folder; name its folder, or use --upload")
        }
        return path.path
    }
}
