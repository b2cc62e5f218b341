import Cluster
import ControlAPI
import Cron
import Hummingbird
import Model

/// Schedules: adding, showing, pausing and removing.
struct ScheduleController: Sendable {
    private let driver: NodeDriver
    private let rules: SubmissionRules
    private let trees: ClusterTrees

    /// The number of run times in a preview.
    private static let previewCount = 5
    /// The minimum length of an abbreviated ID, so that a mistyped name such as `db` matches no ID.
    private static let abbreviationLengthMin = 6

    init(_ driver: NodeDriver, _ rules: SubmissionRules, _ trees: ClusterTrees) {
        (self.driver, self.rules, self.trees) = (driver, rules, trees)
    }

    /// The owner of the schedule that `name` means.
    func owned(_ name: String) async throws -> Owned {
        let schedule = try await schedule(name)
        return Owned(
            id: "\(schedule.id)", description: "schedule \(schedule.spec.name ?? name)",
            owner: schedule.spec.submitter)
    }

    /// Finds a schedule by name, or else by ID or a unique ID prefix or suffix.
    private func schedule(_ name: String) async throws -> ScheduleStatus {
        let found = try await driver.read { node in
            if let known = TaskID(name).flatMap({ node.schedule($0, at: NodeDriver.now) }) {
                return [known]
            }
            let all = node.scheduleList(at: NodeDriver.now)
            let named = all.filter { $0.spec.name == name }
            guard named.isEmpty, name.count >= Self.abbreviationLengthMin else { return named }
            let part = name.lowercased()
            return all.filter { "\($0.id)".hasPrefix(part) || "\($0.id)".hasSuffix(part) }
        }
        guard let first = found.first else { throw Self.noSchedule(name) }
        guard found.count == 1 else {
            let ids = found.prefix(TaskTable.matchesMax).map { "\($0.id)" }
            throw Refusal(
                .conflict,
                "\(name) matches \(found.count) schedules (\(ids.joined(separator: ", "))); use "
                    + "the whole ID")
        }
        return first
    }

    private static func noSchedule(_ name: String) -> Refusal {
        Refusal(.notFound, "there is no schedule \(name); see: client schedule list")
    }

    func preview(_ context: APIContext) async throws -> Response {
        let parameters = context.query
        // Most HTTP libraries send a space as a plus.
        let cron = (parameters.get("cron") ?? "").replacing("+", with: " ")
        let (expression, zone) = try read(
            ScheduleSpec(
                cron: cron, zone: parameters.get("time_zone") ?? "UTC"))
        let now = NodeDriver.wallTime
        let timetable = Timetable(
            expression, in: zone, repeatsAfter: expression.isWildcard ? now : nil)
        // Step by instant, not by local time: when clocks skip an hour, its runs merge into one.
        let times = sequence(first: now) { timetable.next(after: $0) }
        return try .json(times.dropFirst().prefix(Self.previewCount).map(Quantities.text))
    }

    private func read(_ schedule: ScheduleSpec) throws -> (CronExpression, ZoneRules) {
        do {
            return (
                try CronExpression(schedule.cron),
                try ZoneDatabase.system.rules(named: schedule.zone)
            )
        } catch let error as CronError {
            throw InvalidInput("invalid cron expression: \(error)")
        } catch {
            throw InvalidInput("\(error)")
        }
    }

    func add(_ context: APIContext) async throws -> Response {
        let body: AddScheduleRequest = try await context.decode()
        let times = try body.schedule()
        let (_, zone) = try read(times)
        let (requested, defaults) = try await rules.spec(of: body.spec, id: body.id)
        var spec = try await rules.authorized(requested, for: context.caller)
        spec.schedule = times
        let add = ScheduleRequest.add(
            spec, id: try await rules.chosenID(body.id, by: context.caller),
            ack: try AckLevel(requested: body.ack), zone: zone)
        let answer = try await driver.ask(.schedule(add), audit: context.audit)
        guard case .submitted(let id, let copies) = answer else {
            throw Refusal(.unavailable, "the schedule was not confirmed; try again")
        }
        try await rules.authorize(newID: id, by: context.caller)
        var notices = try await driver.read {
            Receipt(for: id, copies: copies, ack: body.ack, on: $0).notices
        }
        notices += defaults
        let reply = AddScheduleReply(
            schedule: try await view(of: id, for: context.caller), copies: copies,
            notice: notices.isEmpty ? nil : notices.joined(separator: "; "))
        return try .json(reply, status: .created)
    }

    func show(_ context: APIContext) async throws -> Response {
        try .json(try await view(of: try await schedule(context.id).id, for: context.caller))
    }

    var remove: APIRoute.Handler { changing { .remove($0) } }
    var pause: APIRoute.Handler { changing { .pause($0) } }
    var resume: APIRoute.Handler { changing { .resume($0) } }

    private func changing(_ change: @escaping @Sendable (TaskID) -> ScheduleRequest)
        -> APIRoute.Handler
    {
        { context in
            let id = try await schedule(context.id).id
            try await driver.ask(.schedule(change(id)), audit: context.audit)
            return try .json(try await view(of: id, for: context.caller))
        }
    }

    func runNow(_ context: APIContext) async throws -> Response {
        let body: RetryRequest = try await context.decode(orEmpty: RetryRequest())
        let schedule = try await schedule(context.id)
        try context.caller.authorize(priority: schedule.spec.priority)
        // Fetch the inputs first: a node accepts a submission only if it has them.
        for tree in schedule.spec.uploads where !schedule.isRemoved {
            guard try await !trees.fetch(tree.digest) else { continue }
            throw Refusal(
                .conflict,
                "no reachable node stores the input files of schedule "
                    + "\(schedule.spec.name ?? context.id); start the nodes that are down, or remove "
                    + "the schedule and add it again")
        }
        let run = ScheduleRequest.runNow(
            schedule.id, id: try await rules.chosenID(body.id, by: context.caller),
            ack: try AckLevel(requested: body.ack))
        let reply = try await driver.ask(.schedule(run), audit: context.audit)
        return try await Receipt.response(to: reply, ack: body.ack, context.caller, driver)
    }

    func list(_ context: APIContext) async throws -> Response {
        var views: [ScheduleView] = []
        // Read one at a time, so that a long list does not block the core.
        for schedule in try await driver.read({ $0.scheduleList(at: NodeDriver.now) }) {
            if let view = try await driver.read({ ScheduleView(schedule, on: $0) }) {
                views.append(view.shown(to: context.caller, of: schedule.spec))
            }
        }
        return try .json(views.sorted { ($0.name, $0.id) < ($1.name, $1.id) })
    }

    private func view(of id: TaskID, for caller: Caller) async throws -> ScheduleView {
        let view = try await driver.read { node -> ScheduleView? in
            guard let schedule = node.schedule(id, at: NodeDriver.now) else { return nil }
            var view = ScheduleView(schedule, on: node)
            if caller.maySeeDetails(of: schedule.spec.submitter) {
                view?.spec = SpecView(withoutSecrets: schedule.spec)
            }
            return view?.shown(to: caller, of: schedule.spec)
        }
        guard let view else { throw Self.noSchedule("\(id)") }
        return view
    }

    func runs(_ context: APIContext) async throws -> Response {
        let schedule = try await schedule(context.id)
        let runs = try await driver.read { node in
            node.runs(of: schedule.id).compactMap { run in
                node.task(run.id).map { ScheduleRunView($0, skip: run.skip) }
            }
        }
        return try .json(
            runs.sorted(by: ScheduleRunView.isEarlier)
                .map { $0.shown(to: context.caller, of: schedule.spec) })
    }
}
