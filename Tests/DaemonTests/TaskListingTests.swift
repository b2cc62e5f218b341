import ControlAPI
import NIOHTTP1
import TestSupport
import Testing

/// Which tasks the API lists when a request limits their number or age.
@Suite(.sharesCore, .timeLimit(.minutes(30))) struct TaskListingTests {
    @Test func `a limit keeps the newest tasks in order, and counts the others`() async throws {
        try await TestAPI.run { api in
            for digit in 1...3 {
                _ = try await api.submit(command: "\(digit)")
            }
            let all = try await api.ask(.GET, APIPaths.tasks).value([TaskView].self).map(\.id)
            for (query, count, omitted) in [
                ("", 3, nil), ("limit=2", 2, "1"), ("limit=1&newest=ended", 1, "2"),
                ("since=1s", 3, "0"), ("limit=1&state=failed", 0, "0"),
            ] as [(String, Int, String?)] {
                let answer = try await api.ask(.GET, "\(APIPaths.tasks)?\(query)")
                #expect(
                    try answer.value([TaskView].self).map(\.id) == all.suffix(count), "\(query)")
                #expect(answer.headers.first(name: TaskWindow.omittedHeader) == omitted, "\(query)")
            }
            #expect(try await api.ask(.GET, "\(APIPaths.tasks)?limit=0").status == 400)
        }
    }
}
