import Model
import Testing

/// Tests the write ordering that the daemon's store and the simulator's disk share.
@Suite struct WriteQueueTests {
    private func ticket(_ value: UInt64) -> PersistTicket { PersistTicket(value) }

    private func submit(_ numbers: ClosedRange<UInt64>, to queue: inout WriteQueue) {
        for number in numbers {
            queue.submit(
                [.put(.task, key: [UInt8(number)], value: [])], PersistTicket(number))
        }
    }

    /// Starts the next batch of writes and returns their ticket numbers, or `nil` if there is none.
    private func performed(_ queue: inout WriteQueue) -> [UInt64]? {
        guard case .perform(let writes)? = queue.next() else { return nil }
        return writes.map(\.ticket.value)
    }

    @Test func `writes that arrive during a batch form the next batch`() {
        var queue = WriteQueue()
        submit(1...1, to: &queue)
        #expect(performed(&queue) == [1])
        submit(2...4, to: &queue)
        #expect(queue.next() == nil)
        #expect(queue.unanswered.map(\.ticket.value) == [1, 2, 3, 4])
        let answer = queue.finish(nil)
        #expect(answer.tickets == [ticket(1)] && answer.failure == nil)
        #expect(performed(&queue) == [2, 3, 4])
        _ = queue.finish(nil)
        #expect(queue.next() == nil && queue.isIdle)
    }

    /// Regression test for a bug found with `simulate run --seed 212`.
    ///
    /// The writes of two components failed together, and one component kept writing before it was
    /// told of its failure.
    @Test func `all writes fail until the last failure has been reported to the core`() throws {
        var queue = WriteQueue()
        submit(1...1, to: &queue)
        _ = performed(&queue)
        submit(2...2, to: &queue)
        let first = try #require(queue.finish("no room").failure)
        #expect(queue.unanswered.isEmpty)
        submit(3...3, to: &queue)
        guard case .tell(let answer)? = queue.next() else {
            Issue.record("2 and 3 must be refused")
            return
        }
        #expect(answer.tickets == [ticket(2), ticket(3)])
        // The core knows that write 1 failed, but not yet that 2 and 3 did.
        queue.resume(after: first)
        submit(4...4, to: &queue)
        guard case .tell(let later)? = queue.next(), let last = later.failure else {
            Issue.record("4 must be refused")
            return
        }
        queue.resume(after: try #require(answer.failure))
        #expect(queue.next() == nil)
        queue.resume(after: last)
        submit(5...5, to: &queue)
        #expect(performed(&queue) == [5])
    }

    @Test func `acknowledging an earlier failure does not clear a later one`() throws {
        var queue = WriteQueue()
        submit(1...1, to: &queue)
        _ = performed(&queue)
        let first = try #require(queue.finish("no room").failure)
        queue.resume(after: first)
        submit(2...2, to: &queue)
        #expect(performed(&queue) == [2])
        let second = try #require(queue.finish("no room").failure)
        #expect(second != first)
        queue.resume(after: first)
        #expect(queue.next() == nil)
        queue.resume(after: second)
        submit(3...3, to: &queue)
        #expect(performed(&queue) == [3])
    }

    @Test func `the queue resumes only after every failed write is reported`() throws {
        var queue = WriteQueue()
        submit(1...2, to: &queue)
        _ = performed(&queue)
        let answer = queue.finish("no room")
        // New writes are refused until both failures are reported.
        var steps: [String] = []
        answer.deliver(
            resume: { _ in steps.append("resume") },
            tell: { ticket, failure in steps.append("\(ticket.value) \(failure ?? "")") })
        #expect(steps == ["1 no room", "2 no room", "resume"])
    }

    @Test func `a mutated driver reports writes as durable before the sync`() {
        var sound = WriteQueue()
        submit(1...1, to: &sound)
        _ = performed(&sound)
        #expect(sound.prematureAnswer == nil)
        var broken = WriteQueue(mutation: .answersBeforeSync)
        submit(1...1, to: &broken)
        _ = performed(&broken)
        #expect(broken.prematureAnswer?.tickets == [ticket(1)])
        #expect(broken.finish(nil).tickets.isEmpty)
    }

    @Test func `a mutated driver keeps writing after a failed write`() {
        var broken = WriteQueue(mutation: .goesOnAfterFailure)
        submit(1...1, to: &broken)
        _ = performed(&broken)
        _ = broken.finish("no room")
        submit(2...2, to: &broken)
        #expect(performed(&broken) == [2])
    }
}
