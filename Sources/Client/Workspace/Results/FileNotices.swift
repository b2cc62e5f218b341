package import APIClient
import Console
package import ControlAPI
import Foundation
import Model

/// Prints the nodes' notices about a task's or an array's results, without duplicates.
package struct FileNotices {
    private var shown: Set<String> = []
    private var hasRemarks = false

    /// The maximum number of notices printed; an array's chunks tend to have similar ones.
    private static let shownMax = 5

    /// Creates a printer that has shown nothing yet.
    package init() {}

    /// Prints the notices and remarks of one task.
    package static func show(_ view: TaskView, of task: String? = nil, isAttached: Bool = false) {
        var shown: Set<String> = []
        let hasFiles = view.allOutputs.contains { $0.files != nil }
        let remarks = view.remarks.filter { !isAttached || $0.isNews(hasFiles: hasFiles) }
        for notice in view.allOutputs.flatMap({ $0.notices ?? [] }) + remarks.map(\.message)
        where shown.insert(notice).inserted {
            Output.notice("\(task.map { "task \($0): " } ?? "")\(notice)")
        }
        if isAttached { Output.notice(remarks.homeAdvice) }
    }

    /// Prints the chunks' notices that were not shown yet.
    package mutating func show(_ chunks: [ChunkView]) {
        hasRemarks = hasRemarks || chunks.contains { $0.outputs?.remarks != nil }
        for notice in chunks.flatMap({ $0.outputs?.notices ?? [] })
        where shown.count < Self.shownMax && shown.insert(notice).inserted { Output.notice(notice) }
    }

    /// Prints an attached array's remarks, one per cause, after it has ended.
    package func showRemarks(of array: String, _ connection: Connection, hasFiles: Bool) async {
        guard hasRemarks else { return }
        let view = try? await connection.task(array)
        for remark in view?.remarks ?? [] where remark.isNews(hasFiles: hasFiles) {
            Output.notice(remark.message)
        }
        Output.notice(view?.remarks.homeAdvice)
    }
}

extension TaskView {
    /// One remark per cause; "no results" is omitted if another rank has results.
    package var remarks: [RemarkView] {
        guard let ranks else { return outputs?.remarks ?? [] }
        let isEmpty = { (remark: RemarkView) in remark.cause == OutputRemark.Cause.noResult.rawValue
        }
        let hasResults = ranks.contains { $0.outputs?.remarks?.contains(where: isEmpty) != true }
        let all = ranks.flatMap { rank in
            (rank.outputs?.remarks ?? []).map { (rank: rank.rank, remark: $0) }
        }
        var causes: Set<String> = []
        return all.map(\.remark).filter { causes.insert($0.cause).inserted }.compactMap { first in
            guard !isEmpty(first) else { return hasResults ? nil : first }
            let same = all.filter { $0.remark.cause == first.cause }.map { "\($0.rank)" }
            let others = same.prefix(Self.namedRanksMax).dropFirst().listed(of: same.count - 1)
            let more = same.count > 1 ? "; likewise rank\(same.count > 2 ? "s" : "") \(others)" : ""
            return RemarkView(
                cause: first.cause, message: "rank \(same[0]): \(first.message)\(more)")
        }
    }

    private static let namedRanksMax = 5
}

extension [RemarkView] {
    /// In a project, how to keep the files that a task has left in the home, if a remark names one.
    fileprivate var homeAdvice: String? {
        guard let stray = first(where: { $0.cause == OutputRemark.Cause.strayFiles.rawValue }),
            let home = UserHome(ProcessInfo.processInfo.environment), let project = try? Project.find(),
            stray.message.contains("'\(home.real)/"), !stray.message.contains(project.top)
        else { return nil }
        return "to get what a task writes in your home, name that folder with --home-path"
    }
}

extension RemarkView {
    /// Whether an attached run prints the remark; false if its download reports the same.
    fileprivate func isNews(hasFiles: Bool) -> Bool {
        switch OutputRemark.Cause(rawValue: cause) {
        case .deletedInputs: false
        case .noResult: hasFiles
        case .memoryKill, .killedWriter, .strayFiles, .missingLocale, .processLimit, nil: true
        }
    }
}
