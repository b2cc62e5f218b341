package import APIClient
import Console
package import ControlAPI
import FileTrees
import Foundation
import Model
import OperatingSystem
import Synchronization

/// Tells the user what a task looked for in the home, and would have found here (decision 128).
package struct LookupReport: Sendable {
    private let task: TaskView
    private let project: Project
    private let home: UserHome
    /// Whether the user has asked about the task, and so hears of a lasting doubt each time.
    private let isInquiry: Bool
    private let connection: Connection
    private let feed: LookupFeed

    /// The name of the Python executor that has started this process, whose options are keywords.
    private static let executor = ProcessInfo.processInfo.environment["MAGPIE_EXECUTOR"]
    /// The paths that this process has named, so that many tasks give one line.
    private static let told = Mutex<Set<String>>([])
    /// The shortest time between two requests to a running task's node; it grows with the run.
    private static let intervalMin: Duration = .seconds(5)
    /// How long a question waits, so that it does not hold up a night's loop of runs.
    static let patience: Duration = .seconds(120)

    /// Prepares the report; `nil` unless the task was sent from a project and a home on this machine.
    package init?(
        of view: TaskView, sentAs: SpecView? = nil, isInquiry: Bool = false, _ node: Connection
    ) {
        guard let spec = view.spec ?? sentAs, spec.localWatched != nil,
            let home = UserHome(ProcessInfo.processInfo.environment), spec.localHome == home.real,
            let top = spec.resultFolder, let project = try? Project.find(from: top),
            project.top == top
        else { return nil }
        var task = view
        task.spec = spec
        (self.task, self.project, self.home, self.isInquiry) = (task, project, home, isInquiry)
        (connection, feed) = (node, LookupFeed(node))
    }

    /// Reads the marks of ended ranks or chunks, or of the task.
    package func add(_ parts: [ResultPart]) async { await feed.add(parts) }

    /// Reads all that the task has looked for so far; `isBrief` spares most chunks of a large array.
    package func read(isBrief: Bool = false) async {
        await feed.addStored(of: task, isBrief: isBrief)
        if task.state == .running { await feed.addRunning(of: task) }
    }

    /// Reports on the task while it runs, until this is canceled.
    package func follow() async {
        var start = ContinuousClock.now
        while (try? await Task.sleep(for: max(Self.intervalMin, (.now - start) / 4))) != nil {
            if (try? await connection.task(task.id))?.state != .running {
                start = .now
            } else {
                await feed.addRunning(of: task)
                if !Task.isCancelled { await show(hasFailed: false) }
            }
        }
    }

    /// Whether `show` would put a question.
    package func hasQuestion() async -> Bool {
        HomeQuestion.isPossible ? await missed()?.offers.isEmpty == false : false
    }

    /// Prints what is new, and asks about it if `rerun`, the command that repeats the task, is given.
    ///
    /// `hint` is an option that the user has just been given, and whose path needs no further line.
    ///
    /// - Returns: Whether the task lacked anything that can be sent.
    @discardableResult
    package func show(hasFailed: Bool, rerun: String? = nil, besides hint: String? = nil) async
        -> Bool
    {
        guard let missed = await missed() else { return false }
        LookupMemo(of: project).add(offered: missed.offers.map(\.name), large: missed.large)
        let stayed = "which stayed here\(hasFailed ? "" : ", so its result may differ")"
        func new(_ names: [String]) -> [String]? {
            names.filter { name in
                Self.isUntold(name) && !homes.contains { hint?.contains("\($0)/\(name)") == true }
            }.nonEmpty
        }
        if let names = new(missed.saved) {
            tell(names, "\(stayed); this project's runs send that now")
        }
        for (name, obstacle) in missed.refused where new([name]) != nil {
            tell([name], "\(stayed); it cannot go along, since \(obstacle)")
        }
        for name in new(missed.large) ?? [] {
            Output.notice(
                "the task looked for something in the large folder ~/\(name), \(stayed); the next "
                    + "run will say what; to send all of it, \(option([name]))")
        }
        if let names = missed.listed.map({ "~/\($0)" }).nonEmpty, Self.isUntold(names.abridged) {
            Output.notice(
                "the task listed a folder of your home, and did not see \(names.abridged); name what "
                    + "it needs with --home-path")
        }
        let doubtful = missed.doubtful.filter {
            hasFailed || isInquiry || !Memo.advice.add([project.key(for: "login \($0)")]).isEmpty
        }
        if let names = new(doubtful + (hasFailed ? missed.keys : [])) {
            tell(
                names,
                "\(stayed); that may hold a key or a login, and nodes store files unencrypted; "
                    + "to send it anyway, \(option(names))")
        }
        let untold = new(missed.offers.map(\.name)) ?? []
        let items = missed.offers.filter { untold.contains($0.name) }.map {
            "\($0.name) (\($0.size))"
        }
        let asks = rerun != nil && HomeQuestion.isPossible && !missed.offers.isEmpty
        if !items.isEmpty {
            tell(items, asks ? "\(stayed)." : "\(stayed); to send that, \(option(untold))")
        }
        if asks, let rerun {
            ask(missed.offers, isIntroduced: !items.isEmpty, rerun: rerun)
        } else if hasFailed, hint == nil, !untold.isEmpty, Self.executor == nil {
            Output.notice(TypedCommand.current?.example(adding: flags(untold)))
        }
        return !missed.offers.isEmpty || !missed.saved.isEmpty || !missed.large.isEmpty
    }

    private var homes: [String] { [home.link, home.real].compactMap { $0 } }

    /// Whether a path has not been named yet, by this process or another of its executor.
    private static func isUntold(_ name: String) -> Bool {
        told.withLock { $0.insert(name).inserted }
            && executor.map { Memo.advice.add(["\($0) \(name)"]).isEmpty } != true
    }

    private func tell(_ names: [String], _ rest: String) {
        let list = names.map { "~/\($0)" }.joined(separator: ", ")
        Output.notice(
            "\(Self.executor != nil ? "a worker" : "the task") looked for \(list), \(rest)")
    }

    private func flags(_ names: [String]) -> [String] {
        names.map { "--home-path \(Shell.quoted("\(homes[0])/\($0)"))" }
    }

    private func option(_ names: [String]) -> String {
        let paths = ProjectFileEdit.list(names.map { "\(homes[0])/\($0)" })
        if Self.executor != nil { return "pass home_path=[\(paths)]" }
        guard task.spec?.command.first == TaskClient.supervisor else {
            return "add: \(flags(names).joined(separator: " "))"
        }
        return "put home-path = [\(paths)] into \(ProjectFile.name), and run: client init --confirm"
    }

    private func ask(_ all: [HomeOffer], isIntroduced: Bool, rerun: String) {
        var (question, project) = (HomeQuestion(offers: all), project)
        (question.isIntroduced, question.patience) = (isIntroduced, Self.patience)
        // The run's own handlers would swallow Ctrl-C.
        let sources = ([SIGINT] + SignalSources.ends).map { number in
            SignalSources.begin(number) {
                Output.error("")
                exit(128 + number)
            }
        }
        defer { for source in sources { source.cancel() } }
        switch question.ask(in: &project) {
        case nil: Output.notice("no answer; to send that, \(option(all.map(\.name)))")
        case .saved?: Output.notice("saved; run it again with: \(rerun)")
        case .declined?, .unsaved?: break
        }
    }

    /// Whether a path exists, and has not just come home from the task.
    private func hasStayed(_ path: String) -> Bool {
        guard let status = Files.status(path) else { return false }
        let start = Lineage.submissionTime(of: task.member?.array ?? task.id) ?? .max
        return status.changedNanoseconds < start
            || status.isDirectory && LocalPath(path).entries.contains(where: hasStayed)
    }

    /// Sorts the names; `nil` if none exists here, or the task is somebody else's.
    private func missed() async -> MissedPaths? {
        let names = await feed.names.filter {
            $0.hasSuffix("*") || hasStayed("\(home.real)/\($0)")
        }
        guard !names.isEmpty, let spec = task.spec, let access = try? await connection.access(),
            access.name == task.submitter
        else { return nil }
        let finder = HomePathFinder(
            home: home, visible: VisiblePaths(in: project, for: spec, beside: nil, home: home.real),
            taken: (spec.software?.folders.map(\.path) ?? []) + access.sharedDirs)
        return MissedPaths(
            Array(names), cause: "the task looked for", sent: spec.homePaths ?? [], finder)
    }
}
