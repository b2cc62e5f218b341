import APIClient
import ArgumentParser
import Console
import ControlAPI
import Model

/// `client limits`: how much of the cluster each submitter may have.
struct LimitsCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "limits", abstract: "Show and set the limits of submitters.",
        discussion: """
            A task stays queued while it would put its submitter over a limit of GPUs, cores or \
            memory. A submission is refused if it would exceed the limit of unfinished tasks. \
            Preemptible tasks are not counted. A task without --memory is capped at its \
            submitter's limit of memory. A change stops no task.

            Examples:
              client limits set alice --gpus 2 --cpus 32 --memory 128G --tasks 10000
              client limits set --default --gpus 1
              client limits set --default --timeout 3d --default-timeout 12h
              client limits set ci --gpus unlimited
              client limits unset alice --gpus
            """,
        subcommands: [LimitsListCommand.self, LimitsSetCommand.self, LimitsUnsetCommand.self],
        defaultSubcommand: LimitsListCommand.self)
}

/// `client limits list`: shows the limits, and how much of each is in use.
struct LimitsListCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "list", abstract: "Show each submitter's use and limits.", aliases: ["ls"])

    /// How the limits are shown.
    enum Format: String, ExpressibleByArgument, CaseIterable {
        case table, json
    }

    @OptionGroup var common: CommonOptions
    @Option(name: .shortAndLong, help: .format) var output: Format = .table
    @Flag(name: .customLong("json"), help: "Same as '-o json'.") var isJSON = false

    func run() async throws {
        let view = try await common.connection.limits()
        guard !isJSON, output == .table else { return try Output.json(view) }
        Output.lines(view.lines)
    }
}

/// The arguments that select one submitter's limits or the default limits.
struct LimitOwner: ParsableArguments {
    @Argument(help: "Unix user or API token name, as 'client list -o wide' shows it.")
    var submitter: String?
    @Flag(
        name: .customLong("default"), help: "Change the limits of those who have none of their own."
    )
    var isDefault = false

    func validate() throws {
        guard (submitter == nil) == isDefault else {
            throw ValidationError("give either a submitter's name or --default")
        }
    }

    /// Sends a change, and prints the resulting limits.
    func send(to node: String?, _ fill: (inout LimitRequest) throws -> Void) async throws {
        var request = LimitRequest(submitter: submitter)
        try fill(&request)
        var view = try await Connection(node).change(request)
        view.submitters.removeAll { submitter == nil || $0.submitter != submitter }
        Output.lines(view.lines)
        for warning in view.warnings ?? [] { Output.notice("warning: \(warning)") }
    }
}

/// `client limits set`: changes the named limits, and keeps the others.
struct LimitsSetCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "set",
        abstract: "Set limits of a submitter, or the default (admins and node admins).",
        discussion: """
            Limits that are not named stay as they are. The value 'unlimited' exempts a submitter \
            from the default, and 0 allows nothing.
            """)

    @OptionGroup var common: CommonOptions
    @OptionGroup var owner: LimitOwner
    @Option(help: ArgumentHelp("GPUs that running tasks may reserve.", valueName: "count"))
    var gpus: String?
    @Option(help: ArgumentHelp("CPU cores that running tasks may reserve.", valueName: "cores"))
    var cpus: String?
    @Option(help: ArgumentHelp("Memory that running tasks may reserve.", valueName: "size"))
    var memory: String?
    @Option(
        help: ArgumentHelp(
            "Queued and running tasks; an array counts as its members.", valueName: "count"))
    var tasks: String?
    @Option(
        help: ArgumentHelp(
            "Longest --timeout of a new task; one without gets this.", valueName: "duration"))
    var timeout: String?
    @Option(help: ArgumentHelp("The --timeout of a new task that has none.", valueName: "duration"))
    var defaultTimeout: String?

    func validate() throws {
        guard [gpus, cpus, memory, tasks, timeout, defaultTimeout].contains(where: { $0 != nil })
        else {
            throw ValidationError(
                "name a limit: --gpus, --cpus, --memory, --tasks, --timeout or --default-timeout")
        }
    }

    func run() async throws {
        try await owner.send(to: common.node) { request in
            func read<Value>(_ kind: LimitKind, _ text: String?, _ parse: (String) throws -> Value)
                throws -> Value?
            {
                guard text != "unlimited" else {
                    request.unlimited = (request.unlimited ?? []) + [kind.name]
                    return nil
                }
                do {
                    return try text.map(parse)
                } catch {
                    throw InvalidInput("--\(kind.option): \(error), or 'unlimited'")
                }
            }
            var limits = LimitAmounts()
            limits.gpus = try read(.gpus, gpus, Self.count)
            limits.cpus = try read(.cpus, cpus, Quantities.cpus)
            limits.memory = try read(.memory, memory, Quantities.bytes)
            limits.tasks = try read(.tasks, tasks, Self.count)
            limits.timeout = try read(.timeout, timeout, Self.seconds)
            limits.defaultTimeout = try read(.defaultTimeout, defaultTimeout, Self.seconds)
            request.limits = limits
        }
    }

    private static func seconds(_ text: String) throws -> UInt64 {
        UInt64(exactly: try Quantities.seconds(text).rounded(.up)) ?? .max
    }

    private static func count(_ text: String) throws -> UInt64 {
        guard let count = UInt64(text) else {
            throw InvalidInput("\(text) is not a count; use a whole number")
        }
        return count
    }
}

/// `client limits unset`: removes limits.
struct LimitsUnsetCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "unset",
        abstract: "Remove limits of a submitter, or the default (admins and node admins).",
        discussion: """
            Removes the named limits, or all if none is named. The submitter then has the \
            default limits, if there are any.
            """, aliases: ["rm"])

    @OptionGroup var common: CommonOptions
    @OptionGroup var owner: LimitOwner
    @Flag(help: "Remove the limit of GPUs.") var gpus = false
    @Flag(help: "Remove the limit of CPU cores.") var cpus = false
    @Flag(help: "Remove the limit of memory.") var memory = false
    @Flag(help: "Remove the limit of unfinished tasks.") var tasks = false
    @Flag(help: "Remove the longest time limit.") var timeout = false
    @Flag(help: "Remove the default time limit.") var defaultTimeout = false

    func run() async throws {
        let flags = [
            (LimitKind.gpus, gpus), (.cpus, cpus), (.memory, memory), (.tasks, tasks),
            (.timeout, timeout), (.defaultTimeout, defaultTimeout),
        ]
        let named = flags.filter(\.1).map(\.0).nonEmpty ?? LimitKind.allCases
        try await owner.send(to: common.node) { $0.unset = named.map(\.name) }
    }
}

extension LimitKind {
    fileprivate var option: String { name.replacing("_", with: "-") }
}

extension LimitsView {
    /// The kinds that are counted, and those about time that anyone has a setting of.
    fileprivate var kinds: [LimitKind] {
        LimitKind.allCases.filter { kind in
            !kind.isTime || defaults[kind] != nil
                || submitters.contains { $0.own.contains(kind.name) }
        }
    }

    /// A table with `USED/LIMIT` in each cell that is counted.
    fileprivate var lines: [String] {
        let kinds = kinds
        var table = Table(header: ["SUBMITTER"] + kinds.map { $0.option.uppercased() })
        func limit(_ kind: LimitKind, _ limits: LimitAmounts) -> String {
            limits[kind].map(kind.number) ?? "-"
        }
        table.rows.append(["(default)"] + kinds.map { limit($0, defaults) })
        for view in submitters {
            let cells = kinds.map { kind in
                let isInherited = view.limits[kind] != nil && !view.own.contains(kind.name)
                let parts = kind == .gpus ? view.usedGPUs.map(Quantities.text(number:)) : nil
                return (kind.isTime ? "" : "\(parts ?? kind.number(view.used[kind] ?? 0))/")
                    + limit(kind, view.limits) + (isInherited ? " (default)" : "")
            }
            table.rows.append([view.submitter ?? "-"] + cells)
        }
        return table.lines
    }
}
