import Cluster
import Synchronization

/// Limits how many requests hold a blob in memory; the others wait their turn, in order.
final class TransferSlots: Sendable {
    /// The right to hold one blob, until this object is released.
    ///
    /// A response body that the server never writes is only released, so nothing else can end it.
    final class Slot: Sendable {
        private let slots: TransferSlots

        fileprivate init(of slots: TransferSlots) { self.slots = slots }

        deinit { slots.release() }
    }

    private struct Waiter {
        let number: UInt64
        let continuation: CheckedContinuation<Bool, Never>
        let timer: Task<Void, Never>
    }

    private struct State {
        var freeCount: Int
        var waiters: [Waiter] = []
        var lastNumber: UInt64 = 0
    }

    private let state: Mutex<State>
    private let waitersMax: Int
    private let waitMax: Duration

    init(count: Int, waitersMax: Int, waitMax: Duration) {
        state = Mutex(State(freeCount: count))
        self.waitersMax = waitersMax
        self.waitMax = waitMax
    }

    /// How many requests wait for a slot.
    var waiterCount: Int { state.withLock { $0.waiters.count } }

    /// Waits for a free slot.
    ///
    /// - Throws: `Refusal` at once if too many wait already, or after `waitMax`.
    func take() async throws(Refusal) -> Slot {
        guard await withCheckedContinuation({ enter($0) }) else {
            throw Refusal(.overloaded, "this node is busy with other file transfers; try again")
        }
        return Slot(of: self)
    }

    private func enter(_ continuation: CheckedContinuation<Bool, Never>) {
        let isGranted: Bool? = state.withLock { state in
            if state.freeCount > 0 {
                state.freeCount -= 1
                return true
            }
            guard state.waiters.count < waitersMax else { return false }
            state.lastNumber += 1
            let number = state.lastNumber
            let timer = Task {
                if (try? await Task.sleep(for: waitMax)) != nil { expire(number) }
            }
            state.waiters.append(Waiter(number: number, continuation: continuation, timer: timer))
            return nil
        }
        if let isGranted { continuation.resume(returning: isGranted) }
    }

    private func expire(_ number: UInt64) {
        let waiter = state.withLock { state in
            state.waiters.firstIndex { $0.number == number }.map { state.waiters.remove(at: $0) }
        }
        waiter?.continuation.resume(returning: false)
    }

    private func release() {
        let next: Waiter? = state.withLock { state in
            guard state.waiters.isEmpty else { return state.waiters.removeFirst() }
            state.freeCount += 1
            return nil
        }
        next?.timer.cancel()
        next?.continuation.resume(returning: true)
    }
}
