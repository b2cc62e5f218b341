import ArgumentParser
import ControlAPI
import FileTrees
import Model

/// The flags of `client run` that make the task wait for others.
struct DependencyArguments: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Start when these tasks or arrays are complete. If one ends in another way, this "
                + "task is canceled. Takes IDs or names, separated by commas. Repeatable.",
            valueName: "tasks"))
    var after: [String] = []
    @Option(
        help: ArgumentHelp(
            "Start when these tasks have ended in any way. Repeatable.", valueName: "tasks"))
    var afterAny: [String] = []
    @Option(
        help: ArgumentHelp(
            "Start when these tasks have failed or were lost. Repeatable.", valueName: "tasks"))
    var afterFailure: [String] = []
    @Option(
        help: ArgumentHelp(
            "Start when these tasks have started or ended. Repeatable.", valueName: "tasks"))
    var afterStart: [String] = []
    @Option(
        help: ArgumentHelp(
            "Start when these arrays have ended, and run only the members whose index is complete "
                + "in them. Repeatable.", valueName: "arrays"))
    var afterMember: [String] = []

    /// Sets the dependencies, also those of `--upload-from`, with the parents as the user named them.
    func read(into spec: inout SpecView, uploads: [String]) throws {
        var all =
            try Self.parse(after, "--after", nil) + Self.parse(afterAny, "--after-any", "any")
            + Self.parse(afterFailure, "--after-failure", "failure")
        all += try Self.parse(afterStart, "--after-start", "start")
        all += try Self.parse(afterMember, "--after-member", "member")
        all += try uploads.map(Self.upload)
        spec.dependencies = all.isEmpty ? nil : all
    }

    /// The same dependencies with whole IDs, each once.
    static func resolve(_ named: [DependencyView], isJob: Bool, _ connection: Connection)
        async throws
        -> [DependencyView]
    {
        var ids: [String: String] = [:]
        var seen: Set<DependencyView> = []
        var resolved: [DependencyView] = []
        for var dependency in named {
            let name = dependency.task
            if ids[name] == nil { ids[name] = try await id(of: name, connection) }
            dependency.task = ids[name] ?? name
            if seen.insert(dependency).inserted { resolved.append(dependency) }
        }
        resolved = try await takingCheckpoints(resolved, isJob: isJob, connection)
        let failing = Set(resolved.filter { $0.condition == "failure" }.map(\.task))
        if let both = resolved.first(where: { $0.condition == nil && failing.contains($0.task) }) {
            throw InvalidInput(
                "run: task \(both.task) cannot both complete and fail; to start after either, use "
                    + "--after-any")
        }
        return resolved
    }

    /// Gives an upload the condition that another flag sets for its parent, if that has checkpoints.
    ///
    /// A Slurm job needs none: it expects whatever a failed parent has left.
    private static func takingCheckpoints(
        _ dependencies: [DependencyView], isJob: Bool, _ connection: Connection
    )
        async throws -> [DependencyView]
    {
        var merged = dependencies
        for wait in dependencies where wait.condition != nil {
            let uploads = merged.indices.filter {
                merged[$0].task == wait.task && merged[$0].upload != nil
                    && merged[$0].condition == nil
            }
            guard !uploads.isEmpty else { continue }
            let parent = try await connection.findTask(wait.task)
            guard isJob || parent.spec?.checkpoint != nil, parent.array == nil,
                wait.condition != "start"
            else {
                guard wait.condition != "failure" else { continue }
                Output.error(
                    "client: task \(wait.task) must still complete, since --upload-from takes files "
                        + "from a failed parent only if that is a single task with --checkpoint")
                continue
            }
            for index in uploads { merged[index].condition = wait.condition }
            merged.removeAll { $0 == wait }
        }
        return merged
    }

    private static func id(of name: String, _ connection: Connection) async throws -> String {
        // The node checks whole IDs when the task is submitted.
        if let id = TaskID(name) { return id.description }
        let parent: TaskView
        do {
            parent = try await connection.findTask(name)
        } catch let error as ServerError where !Connection.isAway(error) {
            throw InvalidInput("run: cannot wait for \(name): \(error.message)")
        }
        guard let member = parent.member else { return parent.id }
        throw InvalidInput(
            "run: cannot wait for \(name), which is one member; name its array: \(member.array)")
    }

    private static func parse(_ lists: [String], _ flag: String, _ condition: String?) throws
        -> [DependencyView]
    {
        try lists.flatMap { $0.fields(separatedBy: ",") }.flatMap { field in
            // Blanks separate too, as in "$(client list -o name)".
            let names = field.unicodeScalars.split(whereSeparator: \.properties.isWhitespace)
            guard !names.isEmpty else { throw missingTask(flag) }
            return names.map { DependencyView(task: String($0), condition: condition) }
        }
    }

    private static func upload(_ word: String) throws -> DependencyView {
        let fields = word.fields(separatedBy: ":")
        guard let task = fields.first, !task.isEmpty else { throw missingTask("--upload-from") }
        do {
            let path = try TreePath(fields.dropFirst().joined(separator: ":"))
            return DependencyView(task: task, upload: path.isRoot ? "" : path.description)
        } catch {
            throw ClientFailure(run: "--upload-from \(word): \(error)")
        }
    }

    private static func missingTask(_ flag: String) -> ClientFailure {
        ClientFailure(
            run: "\(flag): a task ID is empty; check that the command that printed it succeeded")
    }
}
