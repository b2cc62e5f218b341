package import APIClient
import Console
package import ControlAPI

/// Finds array members whose outputs lack files that an earlier attempt wrote.
package struct ResumedMembers {
    private let array: TaskView
    private let api: BlobAPI
    private var lines: [String] = []
    private var count = 0
    private var mayHaveCheckpoints = true

    /// The maximum number of array members listed individually; the rest are only counted.
    private static let shownMax = 3

    /// Prepares to find the array's members whose outputs lack files.
    package init(of array: TaskView, _ api: BlobAPI) {
        (self.array, self.api) = (array, api)
    }

    /// Checks newly ended array members for missing files, before their attempts are forgotten.
    package mutating func note(_ chunks: [ChunkView]) async {
        for chunk in chunks where chunk.attempt != nil && mayHaveCheckpoints {
            let id = "\(array.id)_\(chunk.indices)"
            guard let member = try? await api.connection.task(id) else { continue }
            mayHaveCheckpoints = member.spec?.checkpoint != nil
            let notices = await StoppedAttempts(api: api, task: member).notices(on: chunk.members)
                .lines
            if !notices.isEmpty { count += 1 }
            if count <= Self.shownMax { lines += notices }
        }
    }

    /// Prints the array members whose outputs lack files from an earlier attempt.
    package func report() {
        for line in lines { Output.error(line) }
        guard count > Self.shownMax else { return }
        Output.notice(
            "the same holds for \(count - Self.shownMax) more of the members; to keep such "
                + "files, add a --checkpoint for their folder")
    }
}
