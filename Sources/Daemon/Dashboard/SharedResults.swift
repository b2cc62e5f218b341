import Hummingbird
import Model
import Synchronization

/// A short-lived cache that lets concurrent requests for a key share one computation.
final class SharedResults<Key: Hashable & Sendable, Value: Sendable>: Sendable {
    private let results = Mutex<[Key: Task<Value, any Error>]>([:])
    private let lifetimeMin: Duration

    /// The maximum number of cached keys; further keys are computed for each request.
    static var countMax: Int { 64 }
    /// A result is cached for four times as long as it took to compute, up to this limit.
    private static var lifetimeMax: Duration { .seconds(10) }

    /// Creates a cache that keeps results for at least `lifetimeMin` from when they were requested.
    ///
    /// The default suits clients that poll once a second.
    init(lifetimeMin: Duration = .milliseconds(900)) {
        self.lifetimeMin = lifetimeMin
    }

    /// Returns the cached or pending result for `key`, or else computes it; failures are not
    /// cached.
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

/// Cached JSON replies, keyed by route and parameters.
typealias SharedReplies = SharedResults<[String?], ByteBuffer>

extension SharedReplies {
    /// Responds with JSON that is computed once for near-simultaneous requests with this key.
    func response(
        _ key: String?..., encode: @escaping @Sendable () async throws -> ByteBuffer
    ) async throws -> Response {
        Response(try await value(for: key, compute: encode))
    }
}
