/// Orders and batches disk writes, and handles their failures.
///
/// The daemon and the simulator both just perform its steps. Writes that arrive while others are in
/// flight form the next batch (group commit). After a failure all writes fail until the core has
/// been notified (`resume`), so a later write is never on disk without the earlier ones.
package struct WriteQueue: Sendable {
    /// One atomic write and its ticket.
    package struct Write: Sendable {
        /// What is written.
        package var changes: [DurableWrite]
        /// The write's ID.
        package var ticket: PersistTicket
    }

    /// A write failure: its reason, and its sequence number in this queue.
    package struct Failure: Error, Hashable, Sendable, CustomStringConvertible {
        fileprivate var number: UInt64
        /// The failed write's error message.
        package var description: String
    }

    /// The result of a batch of writes; report it with `deliver`.
    package struct Answer: Sendable {
        /// The tickets of the answered writes, in order.
        package var tickets: [PersistTicket]
        /// Why the writes failed; `nil` if they are on disk.
        package var failure: Failure?
    }

    /// The next action that the queue asks its driver to perform.
    package enum Step: Sendable {
        /// Write this batch, then report the result with `finish`.
        case perform([Write])
        /// Deliver this answer to the core, without writing to disk.
        case tell(Answer)
    }

    private enum Item {
        case write(Write)
        /// Marks the queue position at which the core learned of the failure with this number.
        case resume(UInt64)
    }

    private var waiting: [Item] = []
    private var underWay: [Write] = []
    private var failure: Failure?
    private var failureCount: UInt64 = 0
    private let mutation: DriverMutation?

    /// Makes an empty queue.
    package init(mutation: DriverMutation? = nil) {
        self.mutation = mutation
    }

    /// Queues a write.
    package mutating func submit(_ changes: [DurableWrite], _ ticket: PersistTicket) {
        waiting.append(.write(Write(changes: changes, ticket: ticket)))
    }

    /// Allows writes submitted from now on; call it once the core knows of this failure.
    package mutating func resume(after failure: Failure) {
        waiting.append(.resume(failure.number))
    }

    /// The driver's next action; `nil` while a batch is in flight or the queue is empty.
    package mutating func next() -> Step? {
        guard underWay.isEmpty else { return nil }
        var batch: [Write] = []
        var taken = 0
        scan: for item in waiting {
            switch item {
            case .write(let write): batch.append(write)
            case .resume(let number):
                guard batch.isEmpty else { break scan }
                // A request to resume clears only the failure that it refers to, not a later
                // failure.
                if failure?.number == number { failure = nil }
            }
            taken += 1
        }
        waiting.removeFirst(taken)
        guard !batch.isEmpty else { return nil }
        if let failure, !mutation.isOn(.goesOnAfterFailure) {
            // Count each rejected batch as a new failure, so that writes resume only after the core
            // has learned of this rejection too.
            fail(failure.description)
            return .tell(answer(batch, self.failure))
        }
        underWay = batch
        return .perform(batch)
    }

    /// The early answer that the `answersBeforeSync` mutation gives; otherwise `nil`.
    package var prematureAnswer: Answer? {
        mutation.isOn(.answersBeforeSync) && !underWay.isEmpty ? answer(underWay, nil) : nil
    }

    /// Completes the batch in flight, which was written entirely or not at all.
    ///
    /// - Parameter error: Why the batch failed; `nil` on success.
    /// - Returns: The answer to deliver.
    package mutating func finish(_ error: String?) -> Answer {
        let done = underWay
        underWay = []
        if let error { fail(error) }
        // Under the `answersBeforeSync` mutation, these writes were already acknowledged.
        if mutation.isOn(.answersBeforeSync) { return answer([], nil) }
        return answer(done, error == nil ? nil : failure)
    }

    /// The unacknowledged writes that may reach the disk, in order; any prefix may survive a crash.
    package var unanswered: [Write] {
        guard failure == nil else { return underWay }
        var writes = underWay
        for case .write(let write) in waiting { writes.append(write) }
        return writes
    }

    /// Resets the queue, discarding all pending writes and answers.
    package mutating func forget() {
        self = WriteQueue(mutation: mutation)
    }

    /// Whether no write is queued or in flight.
    package var isIdle: Bool { underWay.isEmpty && waiting.isEmpty }

    private mutating func fail(_ reason: String) {
        failureCount += 1
        failure = Failure(number: failureCount, description: reason)
    }

    private func answer(_ writes: [Write], _ failure: Failure?) -> Answer {
        Answer(tickets: writes.map(\.ticket), failure: failure)
    }
}

extension WriteQueue.Answer {
    /// Reports the result of each write to the core, in order.
    ///
    /// - Parameters:
    ///   - resume: Passes a failure back to the queue after all its tickets are reported, so that
    ///     the core submits later writes knowing which earlier ones failed.
    ///   - tell: Reports one ticket to the core, with its error if the write failed.
    package func deliver(
        resume: (WriteQueue.Failure) -> Void, tell: (PersistTicket, _ failure: String?) -> Void
    ) {
        for ticket in tickets { tell(ticket, failure?.description) }
        if let failure { resume(failure) }
    }
}

/// Deliberate bugs in the driver; the tests must catch each one.
package enum DriverMutation: String, MutationSwitch {
    /// Acknowledges writes before they are on disk, so dependent messages are sent too early.
    case answersBeforeSync
    /// Performs writes that the core submitted before it learned of an earlier write's failure.
    case goesOnAfterFailure
}
