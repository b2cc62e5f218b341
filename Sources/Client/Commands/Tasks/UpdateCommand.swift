import APIClient
import ArgumentParser
import Console
import ControlAPI
import Model

/// `client update`: changes tasks that have not ended.
struct UpdateCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "update", abstract: "Give tasks more time, hold them, or reorder them.",
        discussion: """
            Chooses tasks as 'client cancel' does, and prints what took effect. It exits with 1 if \
            something did not: a new time limit counts once the task's node has confirmed it, and a \
            hold does not stop a task that has started. Resources do not change in place; given \
            --memory, --cpus or --gpus, it prints the commands that start the task over with them.

            Examples:
              client update train --timeout +4h
              client update sweep --max-parallel 2
              client update --mine --state queued --hold
              client update test --first
            """)

    @OptionGroup var common: CommonOptions
    @Option(
        parsing: .unconditional,
        help: ArgumentHelp(
            "Set the time limit: 8h in all, +4h more, -30m less, or none. For an array, that of each member.",
            valueName: "duration"))
    var timeout: String?
    @Option(for: \.priority, parsing: .unconditional) var priority: String?
    @Flag(exclusivity: .chooseLast) var place: PlaceFlag?
    var first: Bool? { place.map { $0 == .first } }
    @Flag(help: "Start nothing more until released. What runs goes on.") var hold = false
    @Flag(help: "End a hold.") var release = false
    @Option(
        help: ArgumentHelp(
            "Run at most this many of an array's chunks at once.", valueName: "count"))
    var maxParallel: Int?
    @OptionGroup(visibility: .hidden) var resources: FixedResources
    @OptionGroup var targets: OpenTargets

    func validate() throws {
        guard !(hold && release) else {
            throw ValidationError("Give --hold or --release, not both.")
        }
        guard try request() != UpdateRequest() || timeout != nil || !resources.words.isEmpty else {
            throw ValidationError(
                "Say what to change: --timeout, --priority, --first, --hold, --release or --max-parallel."
            )
        }
        _ = try timeLimit()
    }

    func run() async throws {
        let (connection, request, time) = (try common.connection, try request(), try timeLimit())
        Output.notice(
            LifetimeArguments.notice(forTimeout: timeout?.trimmingPrefix("+").description))
        let ids = try await targets.tasks(connection)
        let words = resources.words
        if !words.isEmpty { try await Self.checkRetry(with: words, connection) }
        var (rest, hasFailed) = (ids, false)
        if words.isEmpty, ids.count > Connection.requestsMax {
            let whole = try await connection.wholeIDs(of: ids)
            let tasks = ids.compactMap { whole[$0] }.distinct
            let outcomes = try await connection.update(many: tasks, request, time: time)
            for id in tasks {
                guard let outcome = outcomes[id] else { continue }
                let refusal = outcome.error.map { "\(ShortID.of(id)): \($0)" }
                guard let failure = refusal ?? Self.show(outcome.effects, of: id) else { continue }
                Output.notice(failure)
                hasFailed = true
            }
            rest.removeAll { whole[$0].flatMap { outcomes[$0] } != nil }
        }
        try await connection.askOfEach(rest) { id in
            let task = try await connection.task(id)
            guard words.isEmpty else { throw try Self.restart(task, with: words, request, time) }
            let effects = try await connection.update(task, request, time: time)
            if let failure = Self.show(effects, of: task.id) { throw ClientFailure(failure) }
        }
        if hasFailed { throw ClientExit(1) }
    }

    /// Prints what took effect, and returns what did not.
    private static func show(_ effects: [UpdateReply.Effect], of id: String) -> String? {
        let name = ShortID.of(id)
        for effect in effects where effect.inEffect { Output.line("\(name): \(effect.message)") }
        let failures = effects.filter { !$0.inEffect }.map(\.message)
        return failures.isEmpty ? nil : "\(name): \(failures.joined(separator: "; also, "))"
    }

    private func request() throws -> UpdateRequest {
        var (request, view) = (UpdateRequest(), SpecView(command: []))
        do {
            try view.set(\.priority, from: priority)
        } catch let failure as ClientFailure {
            throw ValidationError(failure.cause)
        }
        (request.priority, request.first, request.maxParallel) = (view.priority, first, maxParallel)
        request.hold = hold ? true : release ? false : nil
        return request
    }

    private func timeLimit() throws -> TimeLimitChange? {
        guard let timeout else { return nil }
        guard !["none", "unlimited", "infinite"].contains(timeout.lowercased()) else {
            return .unlimited
        }
        let sign = ["+": 1.0, "-": -1.0][timeout.prefix(1)]
        do {
            let seconds = try Quantities.seconds(
                sign == nil ? timeout : String(timeout.dropFirst()))
            guard seconds > 0 else {
                throw InvalidInput("it must be above 0; for no limit, write none")
            }
            return sign.map { .more($0 * seconds) } ?? .total(seconds)
        } catch let error as InvalidInput {
            throw ValidationError("--timeout: \(error.cause)")
        }
    }

    /// Refuses options with which a retry would not start, before anybody cancels a task for it.
    private static func checkRetry(with words: [String], _ connection: Connection) async throws {
        guard let wanted = try RetryArguments.parse(words).read()?.view else { return }
        let nodes = try await connection.nodes()
        let fits = nodes.contains {
            wanted.cpus ?? 0 <= $0.cpus && wanted.memory ?? 0 <= $0.memory
                && wanted.gpus ?? 0 <= $0.resources?[ResourceCounts.gpu]?.total ?? 0
                && wanted.gpuMemory ?? 0 <= $0.resources?[ResourceCounts.gpu]?.memory ?? 0
        }
        guard !fits else { return }
        throw ClientFailure(
            "no node is large enough for \(Shell.line(words)), so nothing was changed; see: client nodes"
        )
    }

    /// The refusal to change resources in place, with the commands that do it.
    private static func restart(
        _ task: TaskView, with resources: [String], _ request: UpdateRequest,
        _ time: TimeLimitChange?
    ) throws -> ClientFailure {
        var request = request
        try time?.apply(to: &request, for: task)
        let id = ShortID.of(task.id)
        let options =
            resources
            + (request.timeoutSeconds.map { ["--timeout", "\(Int($0.rounded(.up)))s"] } ?? [])
            + (request.priority.map { ["--priority", "\($0)"] } ?? [])
        let subject = resources.contains("--at") ? "start times and resources" : "resources"
        let retry = Shell.line(["client", "retry", "--with-dependents"] + options + [id])
        return ClientFailure(
            "\(subject) do not change in place, so nothing was changed; to start the task over with "
                + "them, run: \(task.isTerminal ? "" : "client cancel \(id) && ")\(retry)")
    }
}

/// `--first` and `--no-first` of `client update`.
enum PlaceFlag: EnumerableFlag {
    case first, noFirst

    static func help(for value: Self) -> ArgumentHelp? {
        switch value {
        case .first: "Go ahead of the submitter's other tasks, and of nobody else's."
        case .noFirst: "Take --first back."
        }
    }
}

/// The options of `client run` that only a retry can change.
struct FixedResources: ParsableArguments {
    @Option(for: \.cpus) var cpus: String?
    @Option(for: \.memory) var memory: String?
    @Option(for: \.pids) var pids: String?
    @Option(for: \.gpus) var gpus: String?
    @Option(for: \.gpuMemory) var gpuMemory: String?
    @Option(for: \.container.disk) var disk: String?
    @Option(for: \.container.shmSize) var shmSize: String?
    @Option(for: \.resources) var resources: [String]
    @Option(for: \.constraints) var constraints: [String]
    @Option(for: \.arch) var arch: String?
    @Option(for: \.notBefore) var notBefore: String?

    /// The options as they were typed.
    var words: [String] {
        let single: KeyValuePairs = [
            "--cpus": cpus, "--memory": memory, "--pids": pids, "--gpus": gpus, "--disk": disk,
            "--gpu-memory": gpuMemory, "--shm-size": shmSize, "--at": notBefore, "--arch": arch,
        ]
        return single.flatMap { name, value in value.map { [name, $0] } ?? [] }
            + resources.flatMap { ["--resource", $0] }
            + constraints.flatMap { ["--constraint", $0] }
    }
}
