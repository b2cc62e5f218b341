import ControlAPI
import NIOHTTP1

/// Finds the members of an array whose outputs lack what their stopped attempts wrote.
struct ResumedMembers {
    private let array: TaskView
    private let api: BlobAPI
    private var lines: [String] = []
    private var count = 0
    private var mayHaveCheckpoints = true

    /// How many members are named; the others are counted.
    private static let shownMax = 3

    init(of array: TaskView, _ api: BlobAPI) {
        (self.array, self.api) = (array, api)
    }

    /// Looks at members that have just ended, while their earlier attempts are still kept.
    mutating func note(_ chunks: [ChunkView]) async {
        for chunk in chunks where chunk.attempt != nil && mayHaveCheckpoints {
            let path = APIPaths.task("\(array.id)_\(chunk.indices)")
            guard let member = try? await api.connection.ask(.GET, path, as: TaskView.self)
            else { continue }
            mayHaveCheckpoints = member.spec?.checkpoint != nil
            let notices = await StoppedAttempts(api: api, task: member).notices(on: chunk.members)
            if !notices.isEmpty { count += 1 }
            if count <= Self.shownMax { lines += notices }
        }
    }

    /// Prints what was found.
    func report() {
        for line in lines { Output.error(line) }
        guard count > Self.shownMax else { return }
        Output.error(
            "client: the same holds for \(count - Self.shownMax) more of the members; to keep such "
                + "files, add a --checkpoint for their folder")
    }
}
