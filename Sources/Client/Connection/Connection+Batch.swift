import ArgumentParser

extension Connection {
    /// How many tasks are asked for something at a time.
    private static let tasksAskedMax = 16

    /// Asks the same of several tasks, many at a time: of a batch that is canceled none should begin because
    /// another one has just ended.
    ///
    /// - Throws: With one task its failure; with several each is written to standard error, and the exit
    ///   code is 1.
    func askOfEach(
        _ tasks: [String], _ ask: @escaping @Sendable (String) async throws -> Void
    ) async throws {
        guard tasks.count > 1 else {
            return try await reporting { for task in tasks { try await ask(task) } }
        }
        let isRefused = try await withThrowingTaskGroup(of: ClientFailure?.self) { group in
            var isRefused = false
            func note(_ failure: ClientFailure?) {
                guard let failure else { return }
                Output.error("client: \(failure.message)")
                isRefused = true
            }
            for (number, task) in tasks.enumerated() {
                if number >= Connection.tasksAskedMax, let ended = try await group.next() {
                    note(ended)
                }
                group.addTask {
                    do {
                        try await reporting { try await ask(task) }
                        return nil
                    } catch let failure as ClientFailure {
                        return failure
                    }
                }
            }
            for try await ended in group { note(ended) }
            return isRefused
        }
        if isRefused { throw ExitCode(1) }
    }
}
