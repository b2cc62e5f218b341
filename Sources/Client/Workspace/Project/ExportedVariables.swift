import Glibc
import Console
import ControlAPI
import OperatingSystem

/// The exported variables that are sent with a project's task, and why others are withheld.
package struct ExportedVariables: Sendable {
    enum Cause: String {
        case function = "a shell function"
        case hardware = "chosen for this machine"
        case network = "a network device of this machine"
        case proxy = "a proxy on this machine"
        case secret = "may be a secret"
        case path = "a path that the task lacks"
        case partly = "those of its paths that the task lacks"
        case environment = "unless the command uses the active environment"
        case unusable = "too long, or not UTF-8"
        case image = "the task has an image"
    }

    /// The `KEY=VALUE` settings, in order.
    private(set) var settings: [String] = []
    /// The withheld variables, except those of the login session.
    private(set) var staying: [(name: String, cause: Cause)] = []
    /// Returns the option that would send a path in the user's home with the task, if any.
    var homeOption: @Sendable (String) -> String? = { _ in nil }

    private let shell: [String: String]
    /// Says how to send the variable of that name.
    private var sending: @Sendable (String) -> String = {
        "list it under env in \(ProjectFile.name), or add: --env \(Shell.quoted($0))"
    }

    private static let valueSizeBytesMax = 32 << 10
    /// If a variable is withheld for one of these causes, the warning suggests sending it with
    /// `--env`.
    private static let sendable: [Cause] = [.secret, .hardware, .network, .function, .image]
    private static let shownMax = 8
    /// Login, desktop and version-manager variables, and those that `ShellVariables` sets.
    private static let loginNames = Set(
        """
        _ BROWSER COLUMNS DEFAULTS_PATH DISPLAY EDITOR ENV FPATH GIT_ASKPASS GIT_DIR GIT_INDEX_FILE GIT_WORK_TREE
        GPG_AGENT_INFO GPG_TTY HISTFILE HOSTNAME INFOPATH LANG LINES LS_COLORS MAIL MANPATH PROMPT_COMMAND PS1
        PYTHONSTARTUP SESSION_MANAGER SHLVL STY TEMP TERM TERMCAP TERMINFO TMP TZ VISUAL WAYLAND_DISPLAY XAUTHORITY
        XML_CATALOG_FILES ZSH
        """.split(whereSeparator: \.isWhitespace).map(String.init))
    private static let loginPrefixes = [
        "_CE_", "_CONDA_", "_ModuleTable", "CONDA_", "DBUS_", "GNOME_", "GTK", "KDE_", "LC_",
        "MAMBA_", "NVM_",
        "PYENV_", "SSH_", "SUDO_", "TMUX", "VSCODE_", "XDG_",
    ]

    /// Selects the shell variables to send, except the already set `names`.
    init(
        of shell: [String: String], except names: Set<String>, _ visible: VisiblePaths,
        hasOwnRoot: Bool, home: UserHome?
    ) {
        self.shell = shell
        for (name, value) in shell.sorted(by: { $0.key < $1.key })
        where !names.contains(name) && !Self.isOfLogin(name) {
            // In a list of paths, keep only those that the task can see.
            let items = value.isAbsolutePath ? value.fields(separatedBy: ":") : [value]
            // A task has a `~/.cache` of its own, in which models have their usual places.
            let isCache = name.contains("CACHE") && !KnownTools.movesModels(name)
            let kept = items.filter {
                isCache && home?.name(of: $0)?.lies(in: ".cache") == true
                    || visible.missing($0) == nil
            }
            let isLost = kept.count < items.count && kept.allSatisfy(\.isEmpty)
            let isOfEnvironment = items.allSatisfy {
                kept.contains($0) || PythonEnvironment(around: $0, activeIn: shell) != nil
            }
            let lack: Cause = isOfEnvironment ? .environment : isLost ? .path : .partly
            if let cause = Self.cause(of: name, value)
                ?? (hasOwnRoot
                    ? (isLost && !isOfEnvironment ? .path : .image) : isLost ? lack : nil)
            {
                staying.append((name, cause))
            } else {
                settings.append("\(name)=\(kept.map(visible.place).joined(separator: ":"))")
                if kept.count < items.count { staying.append((name, lack)) }
            }
        }
        guard !hasOwnRoot, !names.contains("PATH"), let path = shell["PATH"] else { return }
        // Rewrite PATH's project folders to /work: the node searches PATH before it links the
        // project's local path to /work.
        let kept = path.fields(separatedBy: ":").filter { visible.missing($0) == nil }
            .map { $0.isAbsolutePath ? visible.project.place(of: $0) : $0 }
        settings.append(
            "PATH="
                + (kept + Programs.usualPath.fields(separatedBy: ":")).distinct.joined(
                    separator: ":"))
    }

    /// Describes the secrets and network devices that a Slurm job does not get.
    package init(
        withheldFromJob shell: [String: String], sending: @escaping @Sendable (String) -> String
    ) {
        self.shell = shell
        self.sending = sending
        staying = shell.filter { !Self.isOfLogin($0.key) }.sorted { $0.key < $1.key }.map {
            ($0.key, VariableNames.choosesNetwork($0.key, $0.value) ? .network : .secret)
        }
    }

    /// The line for a job that has failed; `nil` if no secret was withheld.
    package var secretsText: String? { text { _, cause in cause == .secret } }

    /// The same as `notices(in:isMentioned:)`, for a job that runs `command`.
    package func notices(in project: Project, for command: [String]) -> [String] {
        let texts = staying.isEmpty ? [] : command + CommandText(command).scripts
        return notices(in: project) { name in texts.contains { strstr($0, name) != nil } }
    }

    /// Warns of variables that are withheld or point to localhost.
    ///
    /// It warns once per value, or on every run if the project's code uses the variable.
    func notices(in project: Project, isMentioned: (String) -> Bool) -> [String] {
        let local = settings.compactMap(\.keyAndValue).filter { setting in
            ["://localhost", "://127."].contains { setting.value.contains($0) }
        }.map(\.key)
        // Two bytes of a value's hash are enough to detect most changes, and leak no secret.
        func key(_ name: String) -> String {
            project.key(for: name) + project.key(for: shell[name] ?? "").prefix(4)
        }
        let names =
            staying.filter { ![.image, .environment].contains($0.cause) }.map(\.name) + local
        let new = Memo.advice.add(names.map(key))
        let used = ProjectCode.mentioned(staying.map(\.name) + local, in: project)
        let told = (staying.map(\.name) + local).filter {
            new.contains(key($0)) || used.contains($0) || isMentioned($0)
        }.filter { name in
            let items = VisiblePaths.path(in: shell[name] ?? "").fields(separatedBy: ":")
            return !items.contains(where: project.file.keepsHome)
                && (!KnownTools.movesModels(name) || used.contains(name))
        }
        return [text { name, _ in told.contains(name) }].compactMap { $0 }
            + local.filter(told.contains).map {
                "\($0) names localhost, which in a task is the task itself; use an address that the nodes reach"
            }
    }

    /// The variables that the user probably set by hand, since the shell did not start with them.
    func typedSettings(isMentioned: (String) -> Bool) -> [String] {
        let inherited = Set((Files.read("/proc/\(getppid())/environ") ?? []).split(separator: 0))
        let new = settings.filter {
            !["LOGNAME=", "PATH=", "USER=", "VIRTUAL_ENV_PROMPT="].contains(where: $0.hasPrefix)
                && !inherited.contains(ArraySlice($0.utf8))
        }
        return new.count <= 3 ? new : new.filter { isMentioned($0.keyAndValue?.key ?? $0) }
    }

    func text(where isWanted: (String, Cause) -> Bool) -> String? {
        let all = staying.filter(isWanted)
        guard !all.isEmpty else { return nil }
        let list = all.prefix(Self.shownMax).map { "\($0.name) (\($0.cause.rawValue))" }.listed(
            of: all.count)
        let hasPaths = all.contains { [.path, .partly].contains($0.cause) }
        let option = all.first { Self.sendable.contains($0.cause) }.map {
            "; to send one, \(sending($0.name))"
        }
        let inHome = all.filter { $0.cause == .path }.compactMap { variable in
            shell[variable.name].flatMap(homeOption).map { (name: variable.name, option: $0) }
        }.prefix(Self.shownMax)
        let options = inHome.map(\.option).distinct.joined(separator: " ")
        let cure =
            options.nonEmpty.map { "for \(inHome.map(\.name).abridged), add: \($0)" }
            ?? "use paths inside the project, or name one in your home with --home-path"
        let environment = all.filter { $0.cause == .environment }
            .flatMap { (shell[$0.name] ?? "").fields(separatedBy: ":") }
            .compactMap { PythonEnvironment(around: $0, activeIn: shell) }.first
            .map { "; to send that environment, add: --with \(Shell.quoted($0.path))" }
        return "variables that stay here: \(list)\(hasPaths ? "; \(cure)" : "")\(option ?? "")"
            + (environment ?? "")
    }

    private static func isOfLogin(_ name: String) -> Bool {
        !name.hasSuffix("_VISIBLE_DEVICES") && name != "SLURM_ARRAY_TASK_ID"
            && (name.isEmpty || loginNames.contains(name) || VariableNames.localPaths.contains(name)
                || (loginPrefixes + VariableNames.withheld).contains(where: name.hasPrefix))
    }

    private static func cause(of name: String, _ value: String) -> Cause? {
        if name.hasPrefix("BASH_FUNC_") { return .function }
        if value.utf8.count > valueSizeBytesMax
            || (name + value).unicodeScalars.contains("\u{FFFD}")
        {
            return .unusable
        }
        if ["_NUM_THREADS", "_MAX_THREADS", "_VISIBLE_DEVICES", "GOMAXPROCS", "PYTHON_CPU_COUNT"]
            .contains(where: name.hasSuffix)
        {
            return .hardware
        }
        if VariableNames.choosesNetwork(name, value) { return .network }
        if name.lowercased().hasSuffix("_proxy"), name.lowercased() != "no_proxy",
            ["localhost", "127.", "[::1]"].contains(where: {
                value.hasPrefix($0) || value.contains("//\($0)")
            })
        {
            return .proxy
        }
        return VariableNames.isSecret(name, value: value) ? .secret : nil
    }
}
