/// Reads a stream ahead into a buffer, which the consumer takes in batches.
///
/// One consumer at a time. The reading ends when this object is released.
package final class Backlog<Element: Sendable>: Sendable {
    /// Adds an element with its weight, and waits while the backlog is full.
    package typealias Add = @Sendable (Element, _ weight: Int) async throws -> Void

    private actor Buffer {
        private let weightMax: Int
        private var elements: [Element] = []
        private var weight = 0
        private var end: Result<Void, any Error>?
        /// The suspended producer if the buffer is full, or else the suspended consumer.
        private var waiter: CheckedContinuation<Void, Never>?

        init(weightMax: Int) { self.weightMax = weightMax }

        func add(_ element: Element, weight more: Int) async throws {
            elements.append(element)
            weight += more
            waiter.take()?.resume()
            while weight >= weightMax, end == nil { await wait() }
            try end?.get()
        }

        func finish(_ result: Result<Void, any Error>) {
            end = end ?? result
            waiter.take()?.resume()
        }

        func take(whenFull: Bool) async throws -> [Element]? {
            while end == nil, whenFull ? weight < weightMax : elements.isEmpty { await wait() }
            if elements.isEmpty { try end?.get() }
            weight = 0
            waiter.take()?.resume()
            return elements.isEmpty ? nil : exchange(&elements, with: [])
        }

        private func wait() async {
            await withTaskCancellationHandler {
                await withCheckedContinuation { waiter = $0 }
            } onCancel: {
                Task { await finish(.failure(CancellationError())) }
            }
        }
    }

    private let buffer: Buffer
    private let producer: Task<Void, Never>

    /// Starts running `produce`, which fills the buffer up to a total weight of `weightMax`.
    package init(weightMax: Int, produce: @escaping @Sendable (Add) async throws -> Void) {
        let buffer = Buffer(weightMax: weightMax)
        self.buffer = buffer
        producer = Task {
            do {
                try await produce { try await buffer.add($0, weight: $1) }
                await buffer.finish(.success(()))
            } catch {
                await buffer.finish(.failure(error))
            }
        }
    }

    deinit { producer.cancel() }

    /// Waits for elements (with `whenFull`, for a full buffer); `nil` after the last one.
    ///
    /// - Throws: The producer's error, after all earlier elements.
    package func take(whenFull: Bool = false) async throws -> [Element]? {
        defer { withExtendedLifetime(self) {} }
        return try await buffer.take(whenFull: whenFull)
    }
}
