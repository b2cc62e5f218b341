import Console

extension Connection {
    /// For more tasks than this, a bulk request is faster than a request for each.
    package static let requestsMax = 16

    /// Runs `ask` on the items concurrently, and returns the non-nil results in order.
    package static func each<Item: Sendable, Answer: Sendable>(
        _ items: [Item], _ ask: @escaping @Sendable (Item) async throws -> Answer?
    ) async throws -> [Answer] {
        try await withThrowingTaskGroup(of: (Int, Answer?).self) { group in
            var answers = [Answer?](repeating: nil, count: items.count)
            for (position, item) in items.enumerated() {
                // A request that waits for a free connection fails after `connectWaitMax`.
                if position >= HTTPClients.usualConnectionCountMax,
                    let (done, answer) = try await group.next()
                {
                    answers[done] = answer
                }
                group.addTask { (position, try await ask(item)) }
            }
            for try await (done, answer) in group { answers[done] = answer }
            return answers.compactMap { $0 }
        }
    }

    /// Sends one request for each named task.
    ///
    /// The requests run concurrently; otherwise, canceling one task could let the next start before
    /// it is canceled too.
    ///
    /// - Throws: The request's error if there is only one task. With several tasks, each error is
    ///   printed and the client exits with 1.
    package func askOfEach(
        _ names: [String], _ ask: @escaping @Sendable (String) async throws -> Void
    ) async throws {
        let refused = try await Self.each(names) { name -> String? in
            do {
                try await reporting { try await ask(onlyTask(name)) }
                return nil
            } catch let failure as ClientFailure where names.count > 1 {
                Output.notice(failure.message)
                return name
            }
        }
        if !refused.isEmpty { throw ClientExit(1) }
    }
}
