import Console
import ControlAPI
import OperatingSystem

/// The software in the user's home that a project's command uses, besides environments.
struct HomeSoftware {
    /// The single-file programs that are found through `PATH`.
    private(set) var programs: [String] = []
    /// The install prefixes of programs that have several files, such as Node.js.
    private(set) var prefixes: [String] = []
    /// Configuration folders that affect results, and the folders of launchers such as rustup.
    private(set) var settings: [String] = []
    /// The user's variables that relocate the folders of a launcher such as rustup.
    private(set) var variables: [String: String] = [:]
    /// The user's `matplotlibrc`.
    private(set) var plotSettings: String?

    /// The folder where `matplotlibrc` is mounted.
    ///
    /// It is not matplotlib's config folder, which must be writable: installed folders were
    /// read-only before 0.6.0.
    static let plotPlace = "/opt/magpie-matplotlib"

    /// Inspects the command's programs that `choice` does not already cover.
    ///
    /// `tool` is a program such as pixi that the task itself runs. Programs in home paths go with those.
    /// A Slurm job also gets those that the code of its `workflow` names, since its script may only start a tool.
    init(for choice: SoftwareChoice, tool: String?, workflow: Project? = nil) {
        programs = [tool].compactMap { $0 }
        let shell = choice.variables
        guard let home = shell["HOME"].flatMap({ LocalPath($0).resolved }), home != "/" else {
            return
        }
        let searchPath = (shell["PATH"] ?? "").fields(separatedBy: ":").map {
            LocalPath($0).normalized
        }
        let named = workflow.map { Self.programs(namedIn: $0, on: searchPath, in: home) } ?? []
        let client = Files.realPath("/proc/self/exe")
        // A job has Slurm's commands from its node.
        let all = (choice.command.programs + choice.command.mentioned + named).distinct.filter {
            workflow == nil || LocalPath($0).resolved != client
        }
        let sent = (choice.folders + choice.homePaths + [choice.project].compactMap { $0 })
            .compactMap {
                LocalPath($0).resolved
            }
        for program in all
        where ![choice.command.uv, choice.python, choice.r?.program].contains(program) {
            let (path, folder) = (LocalPath(program), LocalPath(program).parent)
            if let launcher = KnownTools.launcher(behind: program) {
                add(launcher, behind: path, in: home, shell)
            }
            guard searchPath.contains(folder.path), folder.name != "shims",
                let real = path.resolved, real.lies(in: home),
                !ProjectRunner.tools.contains(path.name ?? ""),
                !(sent + settings).contains(where: real.lies),
                PythonEnvironment(holding: program) == nil
            else { continue }
            let prefix = [folder, LocalPath(real).parent].filter { $0.name == "bin" }.compactMap(
                \.parent.resolved
            ).first {
                $0.lies(in: home) && !"\(home)/.local".lies(in: $0)
                    && choice.project?.lies(in: $0) != true
                    && Files.isDirectory("\($0)/lib")
            }
            if let prefix { prefixes.append(prefix) } else { programs.append(program) }
        }
        guard
            choice.python != nil
                || choice.folders.contains(where: { PythonEnvironment(at: $0)?.interpreter != nil })
        else { return }
        let plots = "\(LocalPath.base("XDG_CONFIG_HOME", or: ".config", shell) ?? home)/matplotlib"
        if shell["MATPLOTLIBRC"] == nil, shell["MPLCONFIGDIR"] == nil,
            Files.exists("\(plots)/matplotlibrc")
        {
            plotSettings = "\(plots)/matplotlibrc"
        }
        let runsNotebooks = all.contains {
            ["jupyter", "papermill", "quarto"].contains(where: (LocalPath($0).name ?? "").hasPrefix)
        }
        settings +=
            (["\(plots)/stylelib"]
            + (runsNotebooks ? ["\(home)/.local/share/jupyter/kernels"] : []))
            .filter { !LocalPath($0).entries.isEmpty }
    }

    /// The programs in the home that a shell would start for the words of a project's code.
    private static func programs(namedIn project: Project, on searchPath: [String], in home: String)
        -> [String]
    {
        let own = searchPath.filter {
            LocalPath($0).resolved?.lies(in: home) == true
                && PythonEnvironment(at: LocalPath($0).parent.path) == nil
        }
        guard let names = Set(own.flatMap(Files.names)).nonEmpty else { return [] }
        let words = ProjectCode.text(of: project).utf8.split(
            whereSeparator: " \t\r\n\"'`;|&<>(){}[]=:@$,".utf8.contains)
        return names.intersection(words.lazy.compactMap { String($0) }).sorted().compactMap {
            LocalCommand.find($0, in: project.top, searchPath: searchPath)
        }
    }

    private mutating func add(
        _ launcher: KnownTools.Launcher, behind program: LocalPath, in home: String,
        _ shell: [String: String]
    ) {
        let own = launcher.installation.map {
            "\(LocalPath(program.destination).parent.parent.path)/\($0)"
        }
        if own.allSatisfy({ Files.exists($0) && !settings.contains($0) }) { settings += own }
        for (variable, usual, entries) in launcher.folders {
            // Julia's variable is a list, in which an empty item stands for its own folders.
            let items = shell[variable]?.fields(separatedBy: ":") ?? []
            let moved = items.first?.nonEmpty.flatMap { LocalPath($0).resolved }
            variables[variable] = moved.map { ([$0] + items.dropFirst()).joined(separator: ":") }
            let paths = entries.map { "\(moved ?? "\(home)/\(usual)")/\($0)" }
            settings += paths.filter { Files.exists($0) && !settings.contains($0) }
        }
    }
}
