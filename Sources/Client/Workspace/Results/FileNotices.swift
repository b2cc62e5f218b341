package import APIClient
import Console
package import ControlAPI
import FileTrees
import Glibc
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
        let remarks = view.remarks.filter {
            !isAttached && $0.cause != OutputRemark.Cause.unobserved.rawValue
                || $0.isNews(hasFiles: hasFiles)
        }
        for notice in view.allOutputs.flatMap({ $0.notices ?? [] }) + remarks.map(\.message)
        where shown.insert(notice).inserted {
            Output.notice("\(task.map { "task \($0): " } ?? "")\(notice)")
        }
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
        let remarks = (view?.remarks ?? []).filter { $0.isNews(hasFiles: hasFiles) }
        for remark in remarks { Output.notice(remark.message) }
    }
}

extension TaskView {
    /// The task's remarks, one per cause; "no results" is omitted if any rank has results.
    package var remarks: [RemarkView] {
        nodesRemarks.map {
            if OutputRemark.Cause(rawValue: $0.cause)?.holdsFiles == true {
                let cure = "for what it wrote, run: client cp \(id):\(TaskFiles.heldFolder) FOLDER"
                return RemarkView(cause: $0.cause, message: "\($0.message); \(cure)")
            }
            let isUnmatched = $0.cause == OutputRemark.Cause.unmatched.rawValue
            guard isUnmatched || $0.cause == OutputMarks.unnamedCause else { return $0 }
            let command = isUnmatched ? "client cp \(id):" : HomeNotices.command(for: id)
            let cure = "to get them, run: \(command)"
            return RemarkView(cause: $0.cause, message: "\($0.message); \(cure)")
        }
    }

    private var nodesRemarks: [RemarkView] {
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

extension OutputsView {
    /// Whether the node has made a remark with this cause.
    func has(_ cause: OutputRemark.Cause) -> Bool {
        remarks?.contains { $0.cause == cause.rawValue } == true
    }
}

extension RemarkView {
    private var isFirstInProject: Bool {
        !Memo.advice.add([(try? Project.find())?.key(for: message) ?? message]).isEmpty
    }

    /// Whether an attached run prints the remark; false if the download reports that problem.
    fileprivate func isNews(hasFiles: Bool) -> Bool {
        switch OutputRemark.Cause(rawValue: cause) {
        case .deletedInputs: false
        case .noResult: hasFiles
        // Many tools rewrite their settings at every start, so report changed settings only once
        // per project.
        case .homeSettings: isFirstInProject
        // The run may well have lacked nothing, so only a person hears of this.
        case .unobserved: isatty(2) != 0 && isFirstInProject
        case .memoryKill, .killedWriter, .strayFiles, .homeFiles, .missingLocale, .processLimit,
            .dataChanges, .dataCopies, .installs, .outsideFiles, .unmatched, .commit,
            .serverKilled, .otherFiles:
            true
        case nil: cause != OutputMarks.unnamedCause
        }
    }
}
