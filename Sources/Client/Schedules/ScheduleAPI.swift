import ControlAPI
import Foundation
import Model
import NIOHTTP1

/// A node's routes for schedules.
struct ScheduleAPI {
    let connection: Connection

    /// Has the node check an expression and a zone, and whether the cluster can run schedules.
    func check(cron: String, zone: String) async throws {
        let query = [("cron", cron), ("time_zone", zone)].map { name, value in
            "\(name)=\(value.addingPercentEncoding(withAllowedCharacters: .alphanumerics) ?? "")"
        }
        let _: [String] = try await ask(.GET, "\(APIPaths.cron)?\(query.joined(separator: "&"))")
    }

    func list() async throws -> [ScheduleView] { try await ask(.GET, APIPaths.schedules) }

    /// Calls a route of the schedule that a person named.
    func ask<Answer: Decodable>(_ method: HTTPMethod, schedule: String, _ suffix: String = "")
        async throws -> Answer
    {
        // Every part of an ID that is worth typing is a valid name too.
        guard TaskFilter.isName(schedule) else {
            throw InvalidInput(
                "\(RunLine.quoted(schedule)) is not a schedule's name or ID; see: client schedule "
                    + "list")
        }
        return try await ask(method, APIPaths.schedule(schedule) + suffix)
    }

    private func ask<Answer: Decodable>(_ method: HTTPMethod, _ path: String) async throws -> Answer
    {
        try await connection.askNewRoute(for: "run schedules") {
            try await connection.ask(method, path, as: Answer.self)
        }
    }
}
