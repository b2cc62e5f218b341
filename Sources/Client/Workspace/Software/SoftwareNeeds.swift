import Console
import ControlAPI
import Glibc
import Model

/// Collects the files and variables that a `SoftwareChoice` needs, by querying its interpreters.
struct SoftwareNeeds {
    private(set) var layout: SoftwareLayout
    private(set) var parts: [SoftwareFolder.Part] = []
    private(set) var environments: [PythonEnvironment] = []
    /// The real paths that go on `PATH`.
    private(set) var searchPath: [String] = []
    /// The real paths of the system interpreters that the container must provide.
    private(set) var systemFiles: [String] = []
    /// The resolved paths of the source folders on Python's import path; folders of installed
    /// packages are in `siteFolders`.
    private(set) var moduleFolders: [String] = []
    private(set) var siteFolders: [String] = []
    /// Whether the upload may contain programs, because it includes an interpreter or a folder that
    /// the user specified.
    private(set) var sendsPrograms = false
    /// Whether the upload includes an environment or an interpreter.
    private(set) var sendsInterpreter = false
    /// The variables set by activating the environments; on a conflict, the earlier environment
    /// wins.
    private(set) var variables: [String: String] = [:]
    private(set) var warnings: [String] = []

    private let choice: SoftwareChoice
    /// The real path of the user's home.
    private let home: String?

    /// Finds the folders, files and variables that the chosen software needs; blocks the thread.
    ///
    /// `project` is the folder that is sent as `/work`.
    ///
    /// - Throws: `InvalidInput` for a folder that cannot be sent.
    init(of choice: SoftwareChoice, project: String?) throws {
        (self.choice, layout) = (choice, SoftwareLayout(project: project))
        home = choice.variables["HOME"].flatMap { LocalPath($0).resolved }
        for folder in choice.folders { try add(named: folder) }
        for environment in environments { try add(environment) }
        for environment in choice.inactive {
            add(installation: environment.path, python: environment.interpreter, without: [])
        }
        variables.merge(choice.conda?.variables ?? [:]) { $1 }
        do {
            if let python = choice.python { try add(python: python) }
            if let r = choice.r { try add(r: r.program, options: r.options) }
        } catch {
            warnings.append("\(error.cause); the task has the node's packages instead of yours")
        }
        for program in (choice.fromHome?.programs ?? [])
            + [choice.conda?.program].compactMap({ $0 })
        {
            add(file: program)
            if let folder = LocalPath(program).parent.resolved,
                parts.contains(where: { $0.top == folder })
            {
                searchPath.append(folder)
            }
        }
        for folder in choice.fromHome?.settings ?? [] { add(installed: folder, python: nil) }
        variables.merge(choice.fromHome?.variables ?? [:]) { $1 }
        for library in SharedLibraries.of(choice.binaries, variables: choice.variables) {
            add(file: library)
        }
        // Also recreate symlinks to environments: their scripts hard-code the creation path.
        let logicalFolder = choice.variables["PWD"].flatMap { $0.isAbsolutePath ? $0 : nil }
        let names =
            choice.command.programs.map { LocalPath($0).parent.path }
            + [logicalFolder, choice.project].compactMap { $0.map { "\($0)/.venv" } }
            + [choice.variables["VIRTUAL_ENV"]].compactMap { $0 }
        for name in names where LocalPath(name).resolved.map(isSent) == true { layout.reach(name) }
    }

    /// The resolved paths that exist in the container, and so are valid targets for uploaded
    /// symlinks.
    var linkTargets: [String] {
        parts.map(\.path) + choice.volumes + SoftwareLayout.systemFolders
            + ["/dev", "/proc", "/sys"] + [choice.project].compactMap { $0 }
    }

    func isSent(_ real: String) -> Bool { parts.contains { $0.contains(real) } }

    private mutating func add(named folder: String) throws {
        guard let real = layout.reach(folder) else { return }
        guard real != layout.project else {
            throw InvalidInput(
                "\(folder) is sent as \(TaskFiles.directory), so it cannot be mounted too; "
                    + "install into a folder of its own")
        }
        let bin = LocalPath("\(real)/bin").type == S_IFDIR ? "\(real)/bin" : real
        guard !searchPath.contains(bin) else { return }
        searchPath.append(bin)
        sendsPrograms = true
        guard let environment = PythonEnvironment(at: real) else {
            return parts.append(.init(path: real))
        }
        environments.append(environment)
        sendsInterpreter = true
        parts.append(.init(path: real, kind: .installed, interpreter: environment.interpreter))
    }

    // MARK: Interpreters

    private mutating func add(_ environment: PythonEnvironment) throws {
        var shell = choice.variables
        switch environment.kind {
        case .virtual:
            variables.merge(["VIRTUAL_ENV": layout.place(of: environment.realPath)]) { own, _ in own
            }
            guard environment.interpreter != nil else {
                throw InvalidInput(
                    "the Python from which \(environment.path) was made is gone; create the "
                        + "environment again")
            }
        case .conda:
            let activation = CondaActivation(of: environment.realPath, home: home) {
                warnings.append($0)
            }
            variables.merge(activation.variables) { first, _ in first }
            shell.merge(activation.variables) { $1 }
            for folder in activation.searchPath {
                if let real = layout.reach(folder) { searchPath.append(real) }
            }
        }
        guard let python = environment.interpreter else { return }
        let report: InterpreterReport
        do {
            report = try InterpreterReport(ofPython: python, variables: shell)
        } catch {
            return warnings.append("\(error.cause); only \(environment.path) itself is sent")
        }
        for program in [python, "\(environment.realPath)/bin/python"] + report[.program] {
            guard let real = layout.reach(program), layout.isSystem(real), !isSent(real)
            else { continue }
            systemFiles.append(real)
        }
        add(report, of: python)
    }

    private mutating func add(python: String) throws(InvalidInput) {
        let report = try InterpreterReport(ofPython: python, variables: choice.variables)
        add(report, of: report[.program].first ?? python)
        for case let bin? in report[.base].map({ LocalPath("\($0)/bin").resolved })
        where isSent(bin) {
            searchPath.append(bin)
        }
    }

    private mutating func add(_ report: InterpreterReport, of python: String) {
        let unused = report[.unused].compactMap { LocalPath($0).resolved }
        for base in report[.base] { add(installation: base, python: python, without: unused) }
        for path in report[.installed] {
            siteFolders += [LocalPath(path).resolved].compactMap { $0 }
            add(installed: path, python: python)
        }
        for path in report[.source] + report[.modules] {
            guard let real = needed(path), !layout.isInProject(real), hasCode(real), isNarrow(real)
            else { continue }
            parts.append(.init(path: real, kind: .source, interpreter: python))
        }
        moduleFolders += report[.modules].compactMap { LocalPath($0).resolved }
        moduleFolders += choice.scriptFolders + [choice.project].compactMap { $0 }
        for prefix in report[.user] { add(userBase: prefix) }
    }

    /// Adds the `pip install --user` prefix; from its `bin`, only Python scripts are sent.
    private mutating func add(userBase: String) {
        guard let prefix = layout.reach(userBase) else { return }
        variables["PYTHONUSERBASE"] = layout.place(of: prefix)
        for script in LocalPath("\(prefix)/bin").entries where LocalPath(script).linkTarget == nil {
            let started = LocalCommand([script], in: "/", searchPath: []).programs.dropFirst()
            if started.contains(where: LocalCommand.isPython) { add(file: script) }
        }
        let shellPath = choice.variables["PATH"]?.fields(separatedBy: ":") ?? []
        guard let bin = LocalPath("\(prefix)/bin").resolved,
            parts.contains(where: { $0.top == bin }),
            shellPath.contains(where: { LocalPath($0).resolved == bin })
        else { return }
        searchPath.append(bin)
    }

    private mutating func add(r program: String, options: [String]) throws(InvalidInput) {
        let shell = choice.variables.merging(variables) { $1 }
        let report = try InterpreterReport(ofR: program, options: options, variables: shell)
        for base in report[.base] {
            // R's home is PREFIX/lib/R, and its programs are in PREFIX/bin.
            let prefix = LocalPath(base).parent.parent.path
            let top = LocalPath("\(prefix)/bin/Rscript").type == nil ? base : prefix
            add(installation: top, python: nil, without: [])
            if let bin = LocalPath("\(top)/bin").resolved, isSent(bin) { searchPath.append(bin) }
        }
        for library in report[.installed] { add(installed: library, python: nil) }
        // Set R_LIBS, since these library paths may come from `~/.Renviron`, which is not sent.
        let own = report[.installed].filter { library in
            LocalPath(library).resolved.map(isSent) == true
                && !report[.base].contains(where: library.lies(in:))
        }
        guard !own.isEmpty else { return }
        variables["R_LIBS"] = own.map(layout.place).joined(separator: ":")
    }

    // MARK: Parts

    private mutating func add(installation path: String, python: String?, without unused: [String])
    {
        guard let prefix = needed(path) else { return }
        // If the installation prefix is the home folder, `~/.local` or the project, send only its
        // `bin` and `lib`.
        let isWide = [home, home.map { "\($0)/.local" }, layout.project].contains(prefix)
        for folder in isWide ? ["\(prefix)/bin", "\(prefix)/lib"] : [prefix] {
            guard let real = needed(folder), isNarrow(real) else { continue }
            parts.append(.init(path: real, kind: .installed, interpreter: python, omitted: unused))
            (sendsPrograms, sendsInterpreter) = (true, true)
        }
    }

    private mutating func add(installed path: String, python: String?) {
        guard LocalPath(path).type == S_IFDIR else { return add(file: path) }
        guard let real = needed(path), real != layout.project, hasCode(real), isNarrow(real),
            !choice.uploads.contains(where: { $0.lies(in: layout.place(of: real)) })
        else { return }
        parts.append(.init(path: real, kind: .installed, interpreter: python))
    }

    /// Adds a single file; a symlink is sent under its own name.
    private mutating func add(file: String) {
        guard let name = LocalPath(file).name, let folder = needed(LocalPath(file).parent.path),
            !layout.isInProject(folder), case let path = "\(folder)/\(name)", !isSent(path),
            !choice.homePaths.contains(where: folder.lies), isNarrow(folder)
        else { return }
        parts.append(.init(path: path, kind: .file))
    }

    /// The real path to send; `nil` if a volume, the system or another sent folder provides it.
    private mutating func needed(_ path: String) -> String? {
        guard let real = LocalPath(path).resolved, !choice.volumes.contains(where: real.lies(in:)),
            !layout.isSystem(real)
        else { return nil }
        layout.reach(path)
        return parts.contains { $0.kind != .source && $0.contains(real) } ? nil : real
    }

    /// Whether a folder has files; an empty one cannot be sent.
    private func hasCode(_ real: String) -> Bool {
        LocalPath(real).entries.contains { !$0.hasSuffix("/__pycache__") }
    }

    /// Whether a folder may be sent; warns if it is too broad, such as a whole home folder.
    private mutating func isNarrow(_ real: String) -> Bool {
        guard home?.lies(in: real) == true || !SoftwareView.isFree(real) else { return true }
        warnings.append(
            "the command looks for code in \(real), which is too wide to be sent; send the folders "
                + "that it needs with --with")
        return false
    }
}
