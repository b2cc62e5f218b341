import ControlAPI
import Model
import NIOHTTP1
import TestSupport
import Testing

@testable import APIClient
@testable import ClientFixtures

/// The client works with nodes of its own release and of the one before and after, and no others.
@Suite(.sharesCore, .timeLimit(.minutes(30))) struct VersionCheckTests {
    /// The version that is `distance` releases after this one.
    private static func version(_ distance: Int) -> String {
        let numbers = SoftwareVersion.text.split(separator: ".").compactMap { Int($0) }
        return "\(numbers[0]).\(numbers[1] + distance).0"
    }

    /// Answers as a node does whose API description has this version.
    private static func answer(_ request: FakeNode.Request, as version: String, status: Int = 200)
        -> FakeNode.Answer
    {
        guard request.path == APIPaths.description else { return .whole(status, "{}") }
        let text = String(decoding: APIDescription.openAPI, as: UTF8.self)
        return .whole(
            200, text.replacing(/"version": "[0-9.]+"/, with: #""version": "\#(version)""#))
    }

    private func refusal(of request: () async throws -> Void) async -> String? {
        do { try await request() } catch { return (error as? Unreachable)?.message }
        return nil
    }

    @Test(arguments: -2...2)
    func `a stated version costs no request, and may differ by one release`(distance: Int)
        async throws
    {
        let version = Self.version(distance)
        try await FakeNode.run(version: version) { _, _ in
            .whole(200, "{}")
        } _: { node, connection in
            let message = await refusal { try await connection.ask(.GET, "/x") }
            #expect((message != nil) == (abs(distance) > 1))
            let remedy = distance < 0 ? "'client cluster up'" : "Install a client of \(version)"
            #expect(message?.contains(remedy) != false)
            let stated = node.requests.map { $0.headers[APIPaths.versionHeader] }
            #expect(stated == [[SoftwareVersion.text]])
        }
    }

    @Test func `a node of the last release that states no version is asked once`() async throws {
        try await FakeNode.run(version: nil) { request, _ in
            Self.answer(request, as: Self.version(-1))
        } _: { node, connection in
            for _ in 1...2 { try await connection.ask(.GET, "/x") }
            #expect(node.requests.map(\.path) == ["/x", APIPaths.description, "/x"])
        }
    }

    @Test(arguments: [("GET", 200, true), ("POST", 400, true), ("POST", 201, false)])
    func `an older node is refused, unless it has already made the change`(
        method: String, status: Int, isRefused: Bool
    ) async throws {
        try await FakeNode.run(version: nil) { request, _ in
            Self.answer(request, as: Self.version(-2), status: status)
        } _: { _, connection in
            let message = await refusal { try await connection.ask(.init(rawValue: method), "/x") }
            #expect(message?.contains("it runs \(Self.version(-2))") == (isRefused ? true : nil))
        }
    }

    @Test(arguments: [
        ("0.8.0", "0.9.3", 1), ("0.8.0", "0.10.0", 2), ("0.9.0", "0.9.1", 0), ("0.9.0", "1.0.0", 1),
        ("0.9.0", "1.1.0", 2), ("0.9.0", "2.0.0", 2),
    ])
    func `releases are counted by their numbers`(earlier: String, later: String, count: Int) {
        let (first, second) = (BuildStamp(version: earlier), BuildStamp(version: later))
        #expect(first.releases(before: second) == count && second.releases(before: first) == -count)
    }
}
