/// Spreads independent pieces of work over all cores.
enum Crew {
    /// Performs `work` on every item; hands each result to `take` as it comes, one at a time.
    ///
    /// At most `jobs` items run at a time, and never more than there are cores.
    ///
    /// - Throws: What `take` throws; items not yet started are skipped.
    static func perform<Item: Sendable, Output: Sendable, Failure: Error>(
        _ items: [Item], jobs: Int = .max, _ work: @escaping @Sendable (Item) -> Output,
        _ take: (Output) throws(Failure) -> Void
    ) async throws(Failure) {
        let failure = await withTaskGroup(of: Output?.self) { group -> Failure? in
            for item in items.prefix(jobs) { group.addTask { Task.isCancelled ? nil : work(item) } }
            var rest = items.dropFirst(jobs).makeIterator()
            for await case let output? in group {
                do throws(Failure) { try take(output) } catch {
                    group.cancelAll()
                    return error
                }
                if let item = rest.next() { group.addTask { work(item) } }
            }
            return nil
        }
        if let failure { throw failure }
    }
}
