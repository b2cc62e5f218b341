import ControlAPI

/// Prints what nodes say about the files of a task or of an array's chunks, each sentence once.
struct FileNotices {
    private var shown: Set<String> = []

    /// How many are printed; the chunks of an array tend to say the same.
    private static let shownMax = 5

    /// Prints the notices of one task.
    static func show(_ view: TaskView, of task: String? = nil) {
        var shown: Set<String> = []
        for notice in view.allOutputs.flatMap({ $0.notices ?? [] })
        where shown.insert(notice).inserted {
            Output.error("client: \(task.map { "task \($0): " } ?? "")\(notice)")
        }
    }

    /// Prints the notices of some chunks that are new.
    mutating func show(_ chunks: [ChunkView]) {
        for notice in chunks.flatMap({ $0.outputs?.notices ?? [] })
        where shown.count < Self.shownMax && shown.insert(notice).inserted {
            Output.error("client: \(notice)")
        }
    }
}
