import AsyncHTTPClient
import ControlAPI
import Foundation
import NIOCore
import NIOHTTP1
import Testing

extension TestAPI {
    /// Submits a shell script, and returns the task's ID.
    ///
    /// If the folder `shared` exists, the task has it mounted at `/shared`.
    func submit(script: String, _ edit: (inout SpecView) -> Void = { _ in }) async throws -> String
    {
        var spec = SpecView(command: ["sh", "-c", "i=$MAGPIE_ARRAY_INDEX; \(script)"])
        if FileManager.default.fileExists(atPath: shared) {
            spec.volumes = ["\(shared):/shared:ro"]
        }
        edit(&spec)
        let body = String(
            decoding: try JSONEncoder().encode(SubmitRequest(spec: spec)), as: UTF8.self)
        let answer = try await ask(.POST, APIPaths.tasks, body)
        try #require(answer.status == 201, "\(answer.text)")
        return try answer.value(SubmitReply.self).task.id
    }

    /// Fetches a task or an array member; with `isEnded`, waits until it has ended.
    func task(_ id: String, isEnded: Bool = false) async throws -> TaskView {
        try await ask(.GET, APIPaths.task(id) + (isEnded ? "?wait=50" : "")).value(TaskView.self)
    }

    /// Reads a stream of frames until it ends, or until `isLast` returns true for a frame.
    func frames<Frame: Decodable>(
        _ type: Frame.Type, _ path: String, until isLast: (Frame) throws -> Bool = { _ in false }
    ) async throws -> [Frame] {
        var request = HTTPClientRequest(url: base + path)
        request.headers.add(name: "accept", value: APIPaths.frames)
        let response = try await http.execute(request, timeout: .minutes(5))
        try #require(response.status.code == 200, "\(path)")
        var lines = FrameLines<Frame>()
        var frames: [Frame] = []
        for try await piece in response.body {
            for frame in try lines.take(piece.readableBytesView) {
                frames.append(frame)
                if try isLast(frame) { return frames }
            }
        }
        return frames
    }

    /// Checks that a request is refused with this HTTP status, and a message that contains `words`.
    func expectRefusal(
        _ method: HTTPMethod, _ path: String, _ body: String? = nil, _ status: Int, _ words: String,
        sourceLocation: SourceLocation = #_sourceLocation
    ) async throws {
        let answer = try await ask(method, path, body)
        let isExpected = answer.status == status && answer.error?.message.contains(words) == true
        #expect(
            isExpected, "\(path): \(answer.status) \(answer.text)", sourceLocation: sourceLocation)
    }
}

/// Compares two values; cheaper to compile than an `#expect` for each pair.
func expectEqual<Value: Equatable>(
    _ found: Value, _ wanted: Value, sourceLocation: SourceLocation = #_sourceLocation
) {
    #expect(found == wanted, sourceLocation: sourceLocation)
}
