import ControlAPI
import Model
import NIOHTTP1

/// Prints what nodes say about the results of a task or of an array's chunks, each sentence once.
struct FileNotices {
    private var shown: Set<String> = []
    private var hasRemarks = false

    /// How many are printed; the chunks of an array tend to say the same.
    private static let shownMax = 5

    /// Prints the notices and remarks of one task.
    static func show(_ view: TaskView, of task: String? = nil, isAttached: Bool = false) {
        var shown: Set<String> = []
        let hasFiles = view.allOutputs.contains { $0.files != nil }
        let remarks = view.remarks.filter { !isAttached || $0.isNews(hasFiles: hasFiles) }
        for notice in view.allOutputs.flatMap({ $0.notices ?? [] }) + remarks.map(\.message)
        where shown.insert(notice).inserted {
            Output.error("client: \(task.map { "task \($0): " } ?? "")\(notice)")
        }
    }

    /// Prints the notices of some chunks that are new.
    mutating func show(_ chunks: [ChunkView]) {
        hasRemarks = hasRemarks || chunks.contains { $0.outputs?.remarks != nil }
        for notice in chunks.flatMap({ $0.outputs?.notices ?? [] })
        where shown.count < Self.shownMax && shown.insert(notice).inserted {
            Output.error("client: \(notice)")
        }
    }

    /// Prints the remarks of those chunks, one of each cause, once an attached array has ended.
    func showRemarks(of array: String, _ connection: Connection, hasFiles: Bool) async {
        guard hasRemarks else { return }
        let view = try? await connection.ask(.GET, APIPaths.task(array), as: TaskView.self)
        for remark in view?.remarks ?? [] where remark.isNews(hasFiles: hasFiles) {
            Output.error("client: \(remark.message)")
        }
    }
}

extension TaskView {
    /// One remark of each cause; that some ranks have no results is ordinary.
    var remarks: [RemarkView] {
        guard let ranks else { return outputs?.remarks ?? [] }
        let isEmpty = { (remark: RemarkView) in remark.cause == OutputRemark.Cause.noResult.rawValue
        }
        let hasResults = ranks.contains { $0.outputs?.remarks?.contains(where: isEmpty) != true }
        var causes: Set<String> = []
        return ranks.flatMap { rank in
            (rank.outputs?.remarks ?? [])
                .filter { !(hasResults && isEmpty($0)) && causes.insert($0.cause).inserted }
                .map {
                    isEmpty($0)
                        ? $0 : .init(cause: $0.cause, message: "rank \(rank.rank): \($0.message)")
                }
        }
    }
}

extension RemarkView {
    /// Whether an attached run prints it; its download has lines of its own for the others.
    fileprivate func isNews(hasFiles: Bool) -> Bool {
        switch OutputRemark.Cause(rawValue: cause) {
        case .deletedInputs: false
        case .noResult: hasFiles
        case .memoryKill, .killedWriter, .strayFiles, .missingLocale, nil: true
        }
    }
}
