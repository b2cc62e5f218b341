package import ControlAPI
import Model
import NIOHTTP1

// The API calls that change many tasks in one request. Each returns what it has settled, and the
// caller sends one request for each other task.
extension Connection {
    /// How long a node may take to store and confirm the update of a full list.
    private static let bulkUpdateWait: Duration = .seconds(120)

    /// Cancels the tasks with these whole IDs, and returns those that it has canceled.
    ///
    /// If they are all unfinished tasks of one `submitter`, name that: no node then starts any of
    /// them meanwhile.
    package func cancel(many ids: [String], allOf submitter: String? = nil) async throws
        -> Set<String>
    {
        // Send the newest first, so that a parent's end lets no dependent start.
        let requests =
            submitter.map { [CancelRequest(submitter: $0)] }
            ?? Self.batches(of: ids.sorted(by: >)).map { CancelRequest(ids: $0) }
        var canceled: Set<String> = []
        do {
            for request in requests {
                _ = try await readFrames(APIPaths.bulkCancel, method: .POST, request) {
                    (frames: [CancelFrame]) -> Never? in
                    canceled.formUnion(frames.flatMap { $0.ids ?? [] })
                    return nil
                }
            }
        } catch let error as ServerError where [400, 403].contains(error.status) {
            // The single requests say what is refused, and why.
        }
        return canceled
    }

    /// Updates the tasks with these whole IDs, and returns what has come of each.
    ///
    /// A task is left out if the time to add or take away does not fit its limit.
    package func update(many ids: [String], _ request: UpdateRequest, time: TimeLimitChange?)
        async throws -> [String: UpdateOutcome]
    {
        var outcomes: [String: UpdateOutcome] = [:]
        for (update, ids) in try await requests(for: ids, request, time) {
            for batch in Self.batches(of: ids) {
                let reply: [UpdateOutcome] = try await call(
                    .POST, APIPaths.bulkUpdate, BulkUpdateRequest(ids: batch, update: update),
                    timeout: Self.bulkUpdateWait)
                for outcome in reply { for id in outcome.ids { outcomes[id] = outcome } }
            }
        }
        return outcomes
    }

    /// The tasks for each different request; a relative time limit is sent as each task's whole one.
    private func requests(for ids: [String], _ request: UpdateRequest, _ time: TimeLimitChange?)
        async throws -> [(UpdateRequest, [String])]
    {
        var request = request
        switch time {
        case nil: break
        case .unlimited: request.unlimited = true
        case .total(let seconds): request.timeoutSeconds = seconds
        case .more(let seconds):
            let wanted = Set(ids)
            var byLimit: [Double: [String]] = [:]
            for task in try await briefs(in: RunState.open) where wanted.contains(task.id) {
                guard let limit = task.timeoutSeconds, limit + seconds > 0 else { continue }
                byLimit[limit + seconds, default: []].append(task.id)
            }
            // A list for one task saves nothing.
            return byLimit.filter { $1.count > 1 }.sorted { $0.key < $1.key }.map { limit, ids in
                request.timeoutSeconds = limit
                return (request, ids)
            }
        }
        return [(request, ids)]
    }

    private static func batches(of ids: [String]) -> [[String]] {
        stride(from: 0, to: ids.count, by: APIPaths.bulkCountMax).map {
            Array(ids[$0...].prefix(APIPaths.bulkCountMax))
        }
    }

    /// The whole ID of each task that a word names as for `onlyTask`; other words, and those of
    /// array members, are left out.
    package func wholeIDs(of words: [String]) async throws -> [String: String] {
        var ids: [String: String] = [:]
        for word in words { ids[word] = TaskID(word)?.description }
        let found = try await Self.each(words.filter { ids[$0] == nil }) {
            word -> (String, String)? in
            do {
                let id = try await task(onlyTask(word)).id
                return TaskID(id) == nil ? nil : (word, id)
            } catch let error where !(error is Unreachable) { return nil }
        }
        return ids.merging(found) { $1 }
    }
}
