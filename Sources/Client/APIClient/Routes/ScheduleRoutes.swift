import Console
package import ControlAPI
import Model
import NIOHTTP1

extension Connection {
    /// Asks the node to check that a cron expression and a time zone are valid, and that the
    /// cluster supports schedules.
    package func check(cron: String, zone: String) async throws {
        let path = Self.path(APIPaths.cron, [("cron", cron), ("time_zone", zone)])
        let _: [String] = try await call(.GET, path)
    }

    /// All schedules.
    package func schedules() async throws -> [ScheduleView] {
        try await call(.GET, APIPaths.schedules)
    }

    /// Finds a schedule by name, ID or partial ID.
    package func schedule(_ name: String) async throws -> ScheduleView {
        try await call(.GET, of: name)
    }

    /// A schedule's runs, oldest first.
    package func runs(of name: String) async throws -> [ScheduleRunView] {
        try await call(.GET, of: name, "/runs")
    }

    /// Pauses or resumes a schedule.
    package func set(schedule name: String, isPaused: Bool) async throws -> ScheduleView {
        try await call(.POST, of: name, isPaused ? "/pause" : "/resume")
    }

    /// Removes a schedule.
    package func remove(schedule name: String) async throws {
        let _: ScheduleView = try await call(.DELETE, of: name)
    }

    private func call<Answer: Decodable>(_ method: HTTPMethod, of name: String, _ rest: String = "")
        async throws -> Answer
    {
        // This check accepts partial IDs too, since they are valid names.
        guard TaskFilter.isName(name) else {
            throw InvalidInput(
                "\(Shell.quoted(name)) is not a schedule's name or ID; see: client schedule list")
        }
        return try await call(method, APIPaths.schedule(name) + rest)
    }
}
