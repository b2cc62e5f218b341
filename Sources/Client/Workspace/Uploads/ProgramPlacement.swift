import Console
import ControlAPI
import FileTrees
import Model

/// Tells the cluster for which architecture a task's files are built, and the user what follows.
struct ProgramPlacement: Sendable {
    private let inputs: ProgramSurvey
    /// `nil` if there are no installed folders, or they are a Python or R of this machine.
    private let installed: ProgramSurvey?
    private let offered: [Architecture]

    /// Looks for ELF files among the uploads, which blocks the thread.
    ///
    /// `script` is a job's script. `nil` if every node has this machine's architecture.
    init?(of plan: UploadPlan, script: String?, offered: [Architecture]) throws {
        guard offered.contains(where: { $0 != .current }) else { return nil }
        let text = CommandText(plan.command)
        let scriptWords = (text.scripts + [script ?? ""]).flatMap(CommandText.words)
        let names = [
            Self.names(text.words.prefix(1)), Self.names(text.words[...]),
            Set(scriptWords.compactMap { LocalPath($0).name }),
        ]
        self.offered = offered
        inputs = try ProgramSurvey(of: plan.sources, names: names)
        installed = try plan.software.flatMap {
            $0.hasInterpreter
                ? nil : try ProgramSurvey(of: $0.folders.flatMap(\.sources), names: names)
        }
    }

    /// Records the architectures in a spec whose installed folders are set; returns a notice.
    func apply(to spec: inout SpecView) -> String? {
        if let installed {
            spec.software?.architecture =
                (installed.namedProgram ?? installed.typicalProgram)?.architecture.description
        }
        // A step that takes files follows its parents, unless it names a program.
        let program = inputs.namedProgram ?? (Self.takesFiles(spec) ? nil : inputs.typicalProgram)
        if offered.count > 1 {
            spec.localPrograms = program?.architecture.description ?? (isPortable ? "any" : nil)
        }
        if let fixed = spec.software?.architecture { return notice(about: spec, boundTo: fixed) }
        guard let program, spec.image == nil else { return nil }
        let (built, isNamed) = (program.architecture, inputs.namedProgram != nil)
        let fact = Self.fact(about: program)
        guard offered.contains(built) else {
            return isNamed ? "\(fact), and the cluster has no such node" : nil
        }
        if spec.arch == "any", isNamed, offered.count > 1 {
            spec.arch = built.description
            return "\(fact), so the task runs only on such nodes"
        }
        guard spec.arch == nil, !isNamed, built != .current, offered.count > 1 else { return nil }
        let option = spec.command.first == TaskClient.supervisor ? "-C" : "--arch"
        return "\(fact), so the task runs on such a node; if it does not use that file, add "
            + "\(option) \(Architecture.current)"
    }

    /// Names the files that do not fit the architecture that a task got, or that make it wait.
    func notice(about task: TaskView, sentAs spec: SpecView) -> String? {
        let chosen = task.arch.flatMap { Architecture($0) }
        if let chosen, task.waiting?.kind == "no_eligible_node", spec.arch == nil,
            spec.localPrograms == task.arch
        {
            return CompiledFiles(inputs.files(for: chosen).map(\.description), for: chosen).fact
        }
        // A parent may replace any file.
        guard !Self.takesFiles(spec) else { return nil }
        return (chosen.map { [$0] } ?? offered).lazy.compactMap { target in
            let paths = inputs.misfits(for: target.other, on: target).map(\.description)
            return CompiledFiles(paths, for: target.other)
                .warning(onTaskThat: "\(chosen == nil ? "may run" : "runs") on \(target)")
        }.first
    }

    private var isPortable: Bool {
        [inputs, installed].compactMap { $0 }.allSatisfy {
            $0.isPortable(from: .current, to: Architecture.current.other)
        }
    }

    private static func takesFiles(_ spec: SpecView) -> Bool {
        spec.dependencies?.contains { $0.upload != nil } == true
    }

    /// What the user should know about a task that its installed folders bind.
    private func notice(about spec: SpecView, boundTo fixed: String) -> String? {
        let remedy =
            installed == nil
            ? "deactivate it, or add --without-env" : "add --without-env, and omit any --with"
        let cause = installed == nil ? "your environment is" : "the installed folders are"
        if let program = inputs.namedProgram, program.architecture.description != fixed {
            return "\(Self.fact(about: program)) and \(cause) for \(fixed), so the task cannot "
                + "start that program; if it has to, \(remedy)"
        }
        guard spec.arch == "any", offered.count > 1 else { return nil }
        return "the task runs only on \(fixed), for which \(cause) built; to use all nodes "
            + "with their own software, \(remedy)"
    }

    private static func fact(about program: ProgramSurvey.Program) -> String {
        "\(Shell.quoted("\(program.path)")) is built for \(program.architecture)"
    }

    /// The file names in `paths`, and those that they link to.
    private static func names(_ paths: ArraySlice<String>) -> Set<String> {
        Set((paths + paths.compactMap { LocalPath($0).resolved }).compactMap { LocalPath($0).name })
    }
}
