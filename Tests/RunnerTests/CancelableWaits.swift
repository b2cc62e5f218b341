import Foundation

// A time limit only cancels the test's Swift `Task`. Continuations, blocked threads and the
// runner's queues ignore cancellation, so a test that waits for them directly hangs past its limit.

/// Waits for the value that `start` passes to its callback; `nil` once the test is canceled.
func awaitCallback<Value: Sendable>(
    _ start: (_ callback: @escaping @Sendable (Value) -> Void) -> Void
) async -> Value? {
    let (values, continuation) = AsyncStream<Value>.makeStream()
    start { continuation.yield($0) }
    // A canceled stream still delivers what it has buffered, which would keep a caller's loop going.
    for await value in values where !Task.isCancelled { return value }
    return nil
}

/// Runs blocking code on a thread of its own, which is abandoned when the test is canceled.
func awaitBlocking<Value: Sendable>(
    _ body: @escaping @Sendable () throws -> Value
) async throws -> Value {
    let result = await awaitCallback { callback in
        Thread.detachNewThread { callback(Result(catching: body)) }
    }
    guard let result else { throw CancellationError() }
    return try result.get()
}

/// Runs `body`, which ignores cancellation, in a separate Swift `Task`, and stops waiting for it
/// when the test is canceled.
func awaitUncancelable<Value: Sendable>(
    _ body: @escaping @Sendable () async throws -> Value
) async throws -> Value {
    let task = Task(operation: body)
    let result = await awaitCallback { callback in
        Task { callback(await task.result) }
    }
    guard let result else { throw CancellationError() }
    return try result.get()
}
