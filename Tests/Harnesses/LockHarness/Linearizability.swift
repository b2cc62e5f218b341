/// An object whose operations each take effect at one moment between call and return.
protocol SequentialObject {
    associatedtype State: Hashable
    associatedtype Operation

    /// The state before any operation.
    var initial: State { get }

    /// The possible states after an operation; empty if its answer is impossible in `state`.
    func states(after operation: Operation, from state: State) -> [State]
}

/// An operation of a history: when it was called, and when it returned.
struct TimedOperation<Operation> {
    var operation: Operation
    var called: Int64
    /// When the operation returned; if `nil`, it may take effect at any time after its call, or
    /// never.
    var returned: Int64?
}

/// Searches for a sequential order of concurrent operations that is consistent with their timing
/// and results.
///
/// Source: Wing and Gong, "Testing and Verifying Concurrent Objects" (1993), with the cache of
/// visited configurations from Lowe, "Testing for Linearizability" (2017), as in Porcupine.
struct LinearizabilityChecker<Object: SequentialObject> {
    /// The result of a linearizability check.
    enum Verdict: Equatable {
        case linearizable
        case notLinearizable
        /// The checker gave up before it reached a result.
        case undecided
    }

    let object: Object
    private let operations: [TimedOperation<Object.Operation>]
    private var visited: Set<Configuration> = []
    private var stepsLeft: Int

    /// The operations linearized so far, and the resulting state.
    private struct Configuration: Hashable {
        var done: [UInt64]
        var state: Object.State

        func contains(_ index: Int) -> Bool { done[index / 64] >> (index % 64) & 1 == 1 }

        func with(_ index: Int, _ state: Object.State) -> Configuration {
            var next = self
            next.done[index / 64] |= 1 << (index % 64)
            next.state = state
            return next
        }
    }

    init(
        _ object: Object, _ operations: [TimedOperation<Object.Operation>], stepsMax: Int = 400_000
    ) {
        self.object = object
        // Try operations in the order of their returns, and pending ones last.
        self.operations = operations.sorted {
            ($0.returned ?? .max, $0.called) < ($1.returned ?? .max, $1.called)
        }
        stepsLeft = stepsMax
    }

    mutating func check() -> Verdict {
        let words = (operations.count + 63) / 64
        var open = [
            Configuration(done: Array(repeating: 0, count: words), state: object.initial)
        ]
        while let configuration = open.popLast() {
            guard let next = successors(of: configuration) else { return .linearizable }
            stepsLeft -= 1
            guard stepsLeft > 0 else { return .undecided }
            // Push in reverse, so that the likeliest successor is popped first.
            for successor in next.reversed() where visited.insert(successor).inserted {
                open.append(successor)
            }
        }
        return .notLinearizable
    }

    /// The possible next configurations; `nil` once all returned operations are linearized.
    private func successors(of configuration: Configuration) -> [Configuration]? {
        guard
            let first = operations.indices.first(where: { !configuration.contains($0) }),
            let end = operations[first].returned
        else { return nil }
        var next: [Configuration] = []
        for index in first..<operations.count where !configuration.contains(index) {
            let operation = operations[index]
            // An operation called after another's return cannot precede it.
            guard operation.called <= end else { continue }
            for state in object.states(after: operation.operation, from: configuration.state) {
                // Skip an operation that never returned and changes nothing.
                if operation.returned == nil, state == configuration.state { continue }
                next.append(configuration.with(index, state))
            }
        }
        return next
    }
}
