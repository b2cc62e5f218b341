package import APIClient
import Console
package import ControlAPI
import FileTrees
import Glibc
import Model
import OperatingSystem

/// Tells the user which local file or variable a failed task lacked, and which option sends it.
///
/// The item must exist locally, and appear in a "not found" error in the task's last output.
package struct LeftBehind: Sendable {
    var plan: UploadPlan
    /// The absolute path of the folder that the task was submitted from.
    let folder: String
    let variables: [String: String]
    /// Whether the user sent files; if not, hints suggest only Python environments.
    let hasFiles: Bool
    /// In a project, the variables that were sent or withheld.
    var exported: ExportedVariables?
    /// Returns the option that would send a path in the user's home with the task, if any.
    var homeOption: @Sendable (String) -> String? = { _ in nil }
    /// The notices of data sets that hide local files; repeated if the task missed a file.
    var dataNotices: [String] = []

    /// A shell's exit code for an unknown command.
    private static let notFoundCode: Int32 = 127
    /// Lowercased phrases of "not found" errors.
    private static let signs = [
        "no such file", "not found", "not exist", "cannot open", "can't open", "could not open",
        "unable to open", "cannot find", "no rule to make target", "no module named",
    ]

    /// Prints which local file or variable was missing in a failed task, or in an array's first
    /// failed member.
    ///
    /// With `omitsHomePaths`, a question is about to offer what the task lacked of the home.
    ///
    /// - Returns: The suggested option, which is empty for other advice; `nil` if there was none.
    package func show(
        for task: TaskView, sentAs spec: SpecView, omitsHomePaths: Bool, _ connection: Connection
    ) async -> String? {
        guard task.state == .failed, !task.outOfMemory,
            hasFiles || plan.omittedEnvironment != nil || task.exitCode == Self.notFoundCode
        else { return nil }
        let output = "\(await OutputTail.of(task, connection) ?? "")\n\(task.reason)"
        if spec.data != nil, output.contains("No space left on device") {
            Output.notice(
                "opening a file of a data set for writing copies all of it; if the task does that "
                    + "only to read, open the file read-only")
        }
        let start = Lineage.submissionTime(of: task.id) ?? .max
        guard let (text, option) = cure(for: output, since: start) else {
            if let program = SystemProgram(missedIn: output, by: spec, shell: variables) {
                program.advice(node: task.node, typed: .current).forEach(Output.notice)
                return ""
            }
            if (Self.signs + ["is a directory"]).contains(where: output.lowercased().contains) {
                dataNotices.forEach(Output.notice)
            }
            Output.notice(
                exported?.text { name, cause in
                    [.secret, .path, .proxy, .unusable].contains(cause)
                        || output.contains(
                            cause == .function ? " \(name.dropFirst(10).dropLast(2)): " : name)
                })
            return nil
        }
        if let there = task.foreignArchitecture, option.map(sendsEnvironment) == true {
            Output.notice(
                "your environment does not run on \(there); use the node's own programs, such as "
                    + "python3, or an --image for \(there)")
            return ""
        }
        guard !omitsHomePaths || option?.hasPrefix("--home-path") != true else { return nil }
        Output.notice(text)
        Output.notice(
            option.flatMap {
                TypedCommand.current?.example(adding: (scriptOptions + [$0]).distinct)
            })
        return option ?? ""
    }

    /// Whether a suggested option would send a Python environment.
    private func sendsEnvironment(_ option: String) -> Bool {
        guard option.hasPrefix("--with ") else { return option == "--with-env" }
        let path = option.dropFirst("--with ".count).filter { $0 != "'" }
        return PythonEnvironment(at: LocalPath(path, in: folder).path) != nil
    }

    /// The options for the paths that the command's scripts name, at which the task would fail next.
    private var scriptOptions: [String] {
        ProjectCode.paths(inScriptsOf: plan.command).filter {
            plan.project?.file.keepsHome($0.replacing("~", with: variables["HOME"] ?? "~")) == false
        }.compactMap(homeOption)
    }

    /// Infers from a failed task's output what the task lacked, and returns a hint and the option
    /// that would send the missing item.
    ///
    /// `nanoseconds` is the submission time.
    func cure(for output: String, since nanoseconds: Int64) -> (text: String, option: String?)? {
        if output.contains("not a git repository"), let top = plan.project?.outerRepository {
            return (
                "Git's history was not sent, since it is outside the project; move \(ProjectFile.name) to \(top)",
                nil
            )
        }
        if output.contains("Invalid cross-device link") {
            return (
                "a task cannot rename across mounts, nor on a rootless node a large folder of its inputs; use mv or shutil.move, and a symlink in place of a hard link",
                nil
            )
        }
        if output.contains("/.bashrc: No such file"), plan.project != nil {
            let conda = plan.software?.variables.first { $0.hasPrefix("CONDA_EXE=") }?.keyAndValue?
                .value
            let script = conda.map {
                Shell.quoted("\(LocalPath($0).parent.parent.path)/etc/profile.d/conda.sh")
            }
            let cure =
                script.map { "replace that line by: source \($0)" }
                ?? "remove that line; its exported variables go along"
            return ("~/.bashrc is not sent; in the script, \(cure)", nil)
        }
        if let cure = missedModel(in: output) { return cure }
        for line in output.split(whereSeparator: \.isNewline).reversed().map(String.init) {
            if [" client: not found", " client: command not found"].contains(where: line.hasSuffix)
            {
                return (
                    "the task has no client; to let it use the cluster, add: --with-client",
                    "--with-client"
                )
            }
            guard
                let (thing, option) = variable(in: line, of: output)
                    ?? find(in: line, since: nanoseconds)
            else { continue }
            if option.hasPrefix("--with /opt/") {
                return (
                    "\(thing) was not sent; to send it, add: \(option); if the nodes have it too, run once instead: "
                        + "client cluster up --set software-dir+=/opt", option
                )
            }
            return ("\(thing) was not sent; to send it, add: \(option)", option)
        }
        return searchedFolder(in: output, since: nanoseconds) ?? dotPath(missedIn: output)
    }

    /// A hint to send Git's settings, or the cache of a Python package whose download failed.
    ///
    /// The errors of both name no path.
    private func dotPath(missedIn output: String) -> (text: String, option: String?)? {
        guard plan.project != nil, let home = variables["HOME"] else { return nil }
        if ["tell me who you are", "Git user name"].contains(where: output.contains),
            Files.exists("\(home)/.gitconfig")
        {
            let option = "--home-path \(Shell.quoted("\(home)/.gitconfig"))"
            return (
                "~/.gitconfig was not sent; a commit in a task fails the run, so make it on your machine; "
                    + "for another use of your name, add: \(option)",
                option
            )
        }
        // Installers need the network anyway, and model caches are sent by entry.
        let caches = Set(Files.names(in: "\(home)/.cache"))
            .subtracting(["pip", "uv", "torch", "huggingface", "magpie"])
        guard ["URLError", "ConnectionError"].contains(where: output.contains),
            let name = caches.sorted().first(where: { output.contains("-packages/\($0)/") }),
            let path = LocalPath("\(home)/.cache/\(name)").resolved,
            plan.software?.sends(path) != true
        else { return nil }
        let option = "--with \(Shell.quoted("\(home)/.cache/\(name)"))"
        return ("your cache of \(name) was not sent; to send it, add: \(option)", option)
    }

    /// A hint to send a subfolder of the user's home, if its path stands alone on a line of an
    /// error message, as in NLTK's errors.
    private func searchedFolder(in output: String, since start: Int64) -> (
        text: String, option: String?
    )? {
        guard Self.signs.contains(where: output.lowercased().contains) else { return nil }
        for name in output.split(whereSeparator: \.isNewline).flatMap({ Self.names(in: String($0)) }
        )
        where LocalPath(name).type == S_IFDIR && Self.existed(name, at: start, in: folder) {
            guard let option = homeOption(name) else { continue }
            return ("\(Shell.quoted(name)) was not sent; to send it, add: \(option)", option)
        }
        return nil
    }

    /// A local variable that Python's `os.environ` or a shell's `set -u` reported as missing.
    private func variable(in line: String, of output: String) -> (thing: String, option: String)? {
        // A job has no `--env`, and its supervisor names what it lacks.
        guard plan.command.first != TaskClient.supervisor else { return nil }
        let isOfPython = ["<frozen os>", "/os.py"].contains(where: output.contains)
        let name = variables.keys.sorted().first {
            isOfPython && line == "KeyError: '\($0)'" || line.hasSuffix(": \($0): unbound variable")
                || line.hasSuffix(": \($0): parameter not set")
        }
        return name.map { ("the variable \($0)", "--env \(Shell.quoted($0))") }
    }

    private func find(in line: String, since start: Int64) -> (thing: String, option: String)? {
        let lower = line.lowercased()
        guard Self.signs.contains(where: lower.contains) else { return nil }
        for name in Self.names(in: line) where !ProjectRunner.tools.contains(name) {
            let isProgram = ["not found", "command not found"].contains {
                line.contains("\(name): \($0)")
            }
            if let path = plan.omittedEnvironment,
                isProgram
                    ? LocalPath("\(path)/bin/\(name)").type != nil : has(path, name, in: lower)
            {
                return ("the environment \(Shell.quoted(path))", "--with-env")
            }
            let searched = isProgram ? "PATH" : name.contains(".so") ? "LD_LIBRARY_PATH" : ""
            let folders = name.contains("/") ? [] : variables[searched]?.fields(separatedBy: ":")
            let paths =
                lower.contains("no module named")
                ? modulePaths(of: name)
                : (folders ?? []).map { "\($0)/\(name)" } + localPaths(of: name)
            guard hasFiles,
                let path = paths.first(where: { Self.existed($0, at: start, in: folder) }),
                let found = option(for: LocalPath(path, in: folder).path)
            else { continue }
            return found
        }
        return nil
    }

    /// A line's quoted strings, and its words that look like paths or precede a colon.
    private static func names(in line: String) -> [String] {
        let quoted = line.split(omittingEmptySubsequences: false, whereSeparator: "'\"‘’`".contains)
            .enumerated().filter { !$0.offset.isMultiple(of: 2) }.map(\.element)
        let words = line.split(whereSeparator: { $0.isWhitespace || "'\"‘’`()[],".contains($0) })
            .filter { $0.hasSuffix(":") || $0.dropLast().contains(where: "./".contains) }
            .map { $0.last == ":" || $0.last == "." ? $0.dropLast() : $0 }
        return (quoted + words.reversed()).filter { !$0.isEmpty }.map(String.init).distinct
    }

    /// The absolute path of what was sent as `/work`.
    private var top: String { plan.project?.top ?? folder }

    /// The local paths that a path in the container may correspond to.
    private func localPaths(of name: String) -> [String] {
        let (path, names) = (LocalPath(name), LocalPath(name).names)
        guard name.isAbsolutePath else {
            if let place = plan.project?.place(of: name), place.isAbsolutePath {
                return Array(localPaths(of: place).prefix(1))
            }
            return path.namesInsideFolder == nil ? [] : [name]
        }
        let homeCount = ["root": 1, "home": 2][names.first ?? ""]
        let inHome = homeCount.flatMap { count in
            variables["HOME"].map { ([$0] + names.dropFirst(count)).joined(separator: "/") }
        }
        return
            (name.lies(in: TaskFiles.directory)
            ? ["\(top)/\(path.below(TaskFiles.directory))"] : [])
            + (names.first == "root" && inHome != nil ? [] : [name]) + [inHome].compactMap { $0 }
    }

    /// The paths on this machine from which Python may import a module.
    private func modulePaths(of name: String) -> [String] {
        let tops = plan.sources.first?.moduleFolders ?? []
        return (tops + [folder]).map { "\($0)/\(name.replacing(".", with: "/"))" }
            .flatMap { ["\($0).py", $0] }
    }

    /// Whether a file predates the task, and so is not its output.
    private static func existed(_ path: String, at nanoseconds: Int64, in folder: String) -> Bool {
        var status = stat()
        return stat(LocalPath(path, in: folder).path, &status) == 0
            && Int64(status.st_ctim.tv_sec) * 1_000_000_000 + Int64(status.st_ctim.tv_nsec)
                < nanoseconds
    }

    /// An unsent absolute path's display name, and the option to send it; `nil` if it was sent.
    private func option(for path: String) -> (thing: String, option: String)? {
        guard let real = LocalPath(path).resolved, plan.software?.sends(real) != true,
            !plan.homePaths.contains(where: { real.lies(in: $0.real) })
        else { return nil }
        if !path.lies(in: top), let active = PythonEnvironment(around: path, activeIn: variables) {
            let word = Shell.quoted(active.path)
            return ("the environment \(word)", "--with \(word)")
        }
        if path.lies(in: top) {
            let names = LocalPath(LocalPath(path).below(top)).namesInsideFolder ?? []
            let ways = names.indices.map { names[...$0].joined(separator: "/") }
            guard var first = ways.first(where: plan.lacks) else { return nil }
            // If the parent folder is excluded, suggest that folder: it is empty in the task.
            if let above = try? TreePath(first).parent, plan.project != nil,
                plan.exclusions[above] != nil
            {
                first = "\(above)"
            }
            let word = Shell.quoted(LocalPath("\(top)/\(first)").way(from: folder))
            let isEnvironment = PythonEnvironment(at: "\(top)/\(first)") != nil
            return (word, "\(isEnvironment ? "--with" : "--upload") \(word)")
        }
        var wanted = LocalPath(real).type == S_IFDIR ? path : LocalPath(path).parent.path
        // A program needs its folder on PATH, which only --with gives.
        if LocalPath(wanted).name != "bin", !path.contains(".so"),
            let option = [wanted, LocalPath(real).parent.path, real].lazy.compactMap(homeOption)
                .first
        {
            return (Shell.quoted(path), option)
        }
        // Give no hint for symlinks from /usr into /opt: the node reports those. For /opt/X/bin,
        // suggest sending /opt/X.
        if real.lies(in: "/opt"), path.lies(in: "/usr") { return nil }
        if wanted.lies(in: "/opt"), LocalPath(wanted).names.count > 2,
            LocalPath(wanted).name == "bin"
        {
            wanted = LocalPath(wanted).parent.path
        }
        guard !SoftwareLayout(project: nil).isSystem(real), SoftwareView.isFree(wanted),
            !folder.lies(in: wanted), variables["HOME"]?.lies(in: wanted) != true
        else { return nil }
        return (Shell.quoted(path), "--with \(Shell.quoted(wanted))")
    }

    /// Whether `line` says that a Python module is missing, although `module` exists in the local
    /// `environment`.
    private func has(_ environment: String, _ module: String, in line: String) -> Bool {
        guard line.contains("no module named"),
            let python = PythonEnvironment(at: environment)?.interpreter
        else { return false }
        let script = "import importlib.util as u, sys; sys.exit(not u.find_spec(sys.argv[1]))"
        let top = String(module.prefix { $0 != "." })
        let run = try? ProgramResult(
            running: [python, "-IBc", script, top], environment: variables)
        return run?.code == 0
    }

    /// A hint to send the cached model that the task failed to download, or else its whole cache.
    private func missedModel(in output: String) -> (text: String, option: String?)? {
        let lower = output.lowercased()
        guard hasFiles,
            ["huggingface", "on the hub", "torch/hub", "download.pytorch.org"].contains(
                where: lower.contains),
            ["cache", "offline", "download", "connect"].contains(where: lower.contains)
        else { return nil }
        let unsent = CachedModel.all(variables).filter { $0.store != "huggingface" }.filter {
            LocalPath($0.path).resolved.map {
                plan.software?.sends($0) != true && !$0.lies(in: top)
            } == true
        }
        let named =
            CachedModel.named(in: output, among: unsent).first { $0.store.hasSuffix("datasets") }
            ?? unsent.first { output.contains($0.names[0]) }
        if let named {
            let path = LocalPath(named.path)
            let option = "--with \(Shell.quoted((path.type == S_IFDIR ? path : path.parent).path))"
            return (
                "\(named.names[0]) from your model cache was not sent; to send it, add: \(option)",
                option
            )
        }
        // Hugging Face's libraries do not say which model they lack.
        let models = unsent.filter { $0.store == "huggingface/hub" }
        guard let first = models.first, lower.contains("huggingface"),
            ["offline", "connect", "localentrynotfound"].contains(where: lower.contains)
        else { return nil }
        let option = "--with \(Shell.quoted(LocalPath(first.path).parent.path))"
        return (
            "your model cache has \(models.map { $0.names[0] }.abridged), which the task lacked; any other "
                + "model needs --network outbound; to send the whole cache, add: \(option)", option
        )
    }
}
