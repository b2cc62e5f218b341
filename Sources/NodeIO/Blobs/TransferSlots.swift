import Synchronization

/// Limits how many transfers run at once; the others wait their turn, in order.
package final class TransferSlots: Sendable {
    /// Permission to run one transfer.
    ///
    /// `deinit` frees the slot, since the server may drop a response without writing it.
    package final class Slot: Sendable {
        private let slots: TransferSlots

        fileprivate init(of slots: TransferSlots) { self.slots = slots }

        deinit { slots.release() }
    }

    private struct Waiter {
        let number: UInt64
        let continuation: CheckedContinuation<Bool, Never>
        let timer: Task<Void, Never>?
    }

    private struct State {
        var freeCount: Int
        var waiters: [Waiter] = []
        var lastNumber: UInt64 = 0
    }

    private let state: Mutex<State>
    private let waitersMax: Int
    private let waitMax: Duration?
    private let refusal: any Error

    /// Makes `count` slots; without `waitMax`, waiting for a slot never times out.
    package init(count: Int, waitersMax: Int, waitMax: Duration? = nil, refusal: any Error) {
        state = Mutex(State(freeCount: count))
        self.waitersMax = waitersMax
        self.waitMax = waitMax
        self.refusal = refusal
    }

    /// How many transfers wait for a slot.
    package var waiterCount: Int { state.withLock { $0.waiters.count } }

    /// Waits for a free slot.
    ///
    /// - Throws: `refusal`, at once if too many transfers are waiting, or else after `waitMax`.
    package func take() async throws -> Slot {
        guard await withCheckedContinuation({ enter($0) }) else { throw refusal }
        return Slot(of: self)
    }

    /// Takes a slot without waiting; `nil` if none is free.
    package func takeIfFree() -> Slot? {
        let isFree = state.withLock { state in
            defer { state.freeCount = max(0, state.freeCount - 1) }
            return state.freeCount > 0
        }
        return isFree ? Slot(of: self) : nil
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
            let timer = waitMax.map { wait in
                Task { if (try? await Task.sleep(for: wait)) != nil { expire(number) } }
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
        next?.timer?.cancel()
        next?.continuation.resume(returning: true)
    }
}
