import Cluster
import ControlAPI
import Cron
import HTTPTypes
import Hummingbird
import Model

/// Schedules: adding, showing, pausing and removing.
extension APIServer {
    static let scheduleRoutes = [
        APIRoute(.get, APIPaths.cron, .everyRole) { server, request, _ in
            try await server.preview(request)
        },
        APIRoute(.get, APIPaths.schedules, .everyRole) { server, _, _ in
            try await server.listSchedules()
        },
        APIRoute(.post, APIPaths.schedules, .create) { server, request, _ in
            try await server.addSchedule(request)
        },
        APIRoute(.get, APIPaths.schedule("{id}"), .everyRole) { server, _, name in
            try server.json(try await server.view(ofSchedule: try await server.schedule(name).id))
        },
        APIRoute(.delete, APIPaths.schedule("{id}"), .changeOwnSchedule) {
            try await $0.changeSchedule($2, ScheduleRequest.remove)
        },
        APIRoute(.post, APIPaths.schedule("{id}") + "/pause", .changeOwnSchedule) {
            try await $0.changeSchedule($2, ScheduleRequest.pause)
        },
        APIRoute(.post, APIPaths.schedule("{id}") + "/resume", .changeOwnSchedule) {
            try await $0.changeSchedule($2, ScheduleRequest.resume)
        },
        APIRoute(.get, APIPaths.schedule("{id}") + "/runs", .everyRole) { try await $0.runs($2) },
        APIRoute(.post, APIPaths.schedule("{id}") + "/runs", .changeOwnSchedule) {
            try await $0.runNow($1, $2)
        },
    ]

    /// How many times a preview lists.
    private static let previewCount = 5
    /// The shortest abbreviation of an ID; a mistyped name such as `db` must not match one.
    private static let abbreviationLengthMin = 6

    /// The one schedule with this name, or else with an ID that is, begins or ends so.
    fileprivate func schedule(_ name: String) async throws -> ScheduleStatus {
        let found = try await driver.read { node in
            if let known = TaskID(name).flatMap({ node.schedule($0, at: NodeDriver.now) }) {
                return [known]
            }
            let all = node.scheduleList(at: NodeDriver.now)
            let named = all.filter { $0.spec.name == name }
            guard named.isEmpty, name.count >= APIServer.abbreviationLengthMin else { return named }
            let part = name.lowercased()
            return all.filter { "\($0.id)".hasPrefix(part) || "\($0.id)".hasSuffix(part) }
        }
        guard let first = found.first else { throw APIServer.noSchedule(name) }
        guard found.count == 1 else {
            let ids = found.prefix(TableReplica.matchesMax).map { "\($0.id)" }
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

    private func preview(_ request: Request) async throws -> Response {
        let parameters = request.uri.queryParameters
        // Most HTTP libraries send a space as a plus.
        let cron = (parameters.get("cron") ?? "").replacing("+", with: " ")
        let (expression, zone) = try read(
            ScheduleSpec(
                cron: cron, zone: parameters.get("time_zone") ?? "UTC"))
        if let refusal = try await driver.read({ $0.schedulesRefusal }) { throw refusal }
        let mayRepeat = try await driver.read { $0.mayRepeatRuns }
        let now = NodeDriver.wallTime
        let timetable = Timetable(
            expression, in: zone, repeatsAfter: mayRepeat && expression.isWildcard ? now : nil)
        // Matches that daylight saving time skips are all due at one instant.
        let times = sequence(first: now) { timetable.next(after: $0) }
        return try json(times.dropFirst().prefix(APIServer.previewCount).map(Quantities.text))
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

    private func addSchedule(_ request: Request) async throws -> Response {
        let body: AddScheduleRequest = try await decode(request)
        let times = try body.schedule()
        let (expression, zone) = try read(times)
        var spec = try await authorized(try body.spec.spec())
        spec.schedule = times
        let add = ScheduleRequest.add(
            spec, id: try await chosenID(body.id), ack: try ackLevel(body.ack), zone: zone)
        guard case .submitted(let id, let copies) = try await ask(.schedule(add)) else {
            throw Refusal(.unavailable, "the schedule was not confirmed; try again")
        }
        try await authorize(newID: id)
        var notices = try await notices(
            try await announcedWait(of: id), copies: copies, asked: body.ack)
        let repeats = try await driver.read { $0.spec(of: id)?.schedule?.repeatsAfter != nil }
        if expression.isWildcard, !repeats,
            Timetable(expression, in: zone, repeatsAfter: nil)
                .hasRepeatedMatch(after: NodeDriver.wallTime)
        {
            notices.append(
                "this schedule will not run during the hour that repeats when clocks go back, "
                    + "because some nodes run a version before 0.3.0; after upgrading them, remove "
                    + "it and add it again")
        }
        let reply = AddScheduleReply(
            schedule: try await view(ofSchedule: id), copies: copies,
            notice: notices.isEmpty ? nil : notices.joined(separator: "; "))
        return try json(reply, status: .created)
    }

    private func changeSchedule(_ name: String, _ change: (TaskID) -> ScheduleRequest) async throws
        -> Response
    {
        let id = try await schedule(name).id
        _ = try await ask(.schedule(change(id)))
        return try json(try await view(ofSchedule: id))
    }

    private func runNow(_ request: Request, _ name: String) async throws -> Response {
        let body: RetryRequest = try await decode(request, orEmpty: RetryRequest())
        let schedule = try await schedule(name)
        try authorize(priority: schedule.spec.priority)
        // A node takes a submission in only with its inputs.
        if let inputs = schedule.spec.files?.inputs, !schedule.isRemoved,
            try await !fetch(inputs.digest)
        {
            throw Refusal(
                .conflict,
                "no reachable node stores the input files of schedule \(schedule.spec.name ?? name); start the nodes "
                    + "that are down, or remove the schedule and add it again")
        }
        let run = ScheduleRequest.runNow(
            schedule.id, id: try await chosenID(body.id), ack: try ackLevel(body.ack))
        return try await confirm(try await ask(.schedule(run)), ack: body.ack)
    }

    private func listSchedules() async throws -> Response {
        var views: [ScheduleView] = []
        // One at a time, so that a long list does not hold the node up.
        for schedule in try await driver.read({ $0.scheduleList(at: NodeDriver.now) }) {
            if let view = try await driver.read({ ScheduleView(schedule, on: $0) }) {
                views.append(view.shown(to: caller))
            }
        }
        return try json(views.sorted { ($0.name, $0.id) < ($1.name, $1.id) })
    }

    private func view(ofSchedule id: TaskID) async throws -> ScheduleView {
        let view = try await driver.read { [caller] node -> ScheduleView? in
            guard let schedule = node.schedule(id, at: NodeDriver.now) else { return nil }
            var view = ScheduleView(schedule, on: node)
            if caller.maySeeDetails(of: schedule.spec.submitter) {
                view?.spec = SpecView(withoutSecrets: schedule.spec)
            }
            return view
        }
        guard let view else { throw APIServer.noSchedule("\(id)") }
        return view.shown(to: caller)
    }

    private func runs(_ name: String) async throws -> Response {
        let schedule = try await schedule(name)
        let runs = try await driver.read { node in
            node.runs(of: schedule.id).compactMap { run in
                node.task(run.id).map { ScheduleRunView($0, skip: run.skip) }
            }
        }
        return try json(runs.sorted(by: ScheduleRunView.isEarlier).map { $0.shown(to: caller) })
    }
}

extension AccessRule {
    fileprivate static let changeOwnSchedule = submit { server, name in
        let schedule = try await server.schedule(name)
        return Owned(
            id: "\(schedule.id)", description: "schedule \(schedule.spec.name ?? name)",
            owner: schedule.spec.submitter)
    }
}
