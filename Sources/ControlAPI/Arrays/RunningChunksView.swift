/// The part of the reply to `GET /v1/timeline` that tells which chunks of arrays are running.
package struct RunningChunksView: Codable, Hashable, Sendable {
    struct Attempt: Codable, Hashable, Sendable {
        var task: String
        var state: RunState
        /// The index of a chunk's first array member; absent for a single task.
        var member: UInt32?
    }

    var attempts: [Attempt]

    /// The first member of each running chunk of the given arrays, sorted.
    package func firstMembers(of arrays: Set<String>) -> [MemberID] {
        attempts.filter { $0.state == .running && arrays.contains($0.task) }
            .compactMap { attempt in attempt.member.map { (attempt.task, $0) } }
            .sorted(by: <).map { MemberID(array: $0, index: $1) }
    }
}
