import Hummingbird
import Model
import Synchronization

/// Gives all who ask the same question within a short time one computation's result.
final class SharedResults<Key: Hashable & Sendable, Value: Sendable>: Sendable {
    private let results = Mutex<[Key: Task<Value, any Error>]>([:])
    private let lifetimeMin: Duration

    /// How many questions are shared at a time; further ones are computed for each asker.
    static var countMax: Int { 64 }
    /// A slow result is kept four times as long as it took, but no longer than this.
    private static var lifetimeMax: Duration { .seconds(10) }

    /// `lifetimeMin` counts from the question; by default a page that polls each second sees news.
    init(lifetimeMin: Duration = .milliseconds(900)) {
        self.lifetimeMin = lifetimeMin
    }

    /// The recent or pending result for a key, or else a new one; a failure is not kept.
    func value(
        for key: Key, compute: @escaping @Sendable () async throws -> Value
    ) async throws -> Value {
        let task: Task<Value, any Error> = results.withLock { results in
            if let task = results[key] { return task }
            let task = Task { try await compute() }
            guard results.count < Self.countMax else { return task }
            results[key] = task
            Task { [began = NodeDriver.now] in await expire(key, of: task, began: began) }
            return task
        }
        return try await task.value
    }

    private func expire(_ key: Key, of task: Task<Value, any Error>, began: Instant) async {
        if case .success = await task.result {
            let cost = NodeDriver.now - began
            try? await Task.sleep(for: max(lifetimeMin - cost, min(cost * 4, Self.lifetimeMax)))
        }
        results.withLock { $0[key] = nil }
    }
}

/// Replies in JSON, by the route and parameters that they answer.
typealias SharedReplies = SharedResults<[String?], ByteBuffer>

extension SharedReplies {
    /// Answers with JSON that is computed once for all who ask with this key at about the same time.
    func response(
        _ key: String?..., encode: @escaping @Sendable () async throws -> ByteBuffer
    ) async throws -> Response {
        Response(try await value(for: key, compute: encode))
    }
}
