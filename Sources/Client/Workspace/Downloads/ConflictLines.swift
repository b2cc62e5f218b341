import ControlAPI
import FileTrees

/// Reports merge conflicts, one line per reason, with the winning files and their other versions.
struct ConflictLines {
    private struct Line {
        let reason: MergeConflict.Reason
        let first: String
        let advice: [String]
        var others: [String] = []
        var moreCount = 0
        let isClash: Bool
    }

    /// Whether two results have one path, so that the folder has only one of them in its place.
    private(set) var hasClash = false

    /// Whether the task is a Slurm job, which has no options of `run`.
    var isOfJob = false

    /// Advice for when several array members write the same path.
    static let apartAdvice = "to give each member its own folder, add --apart DIR"
    private static let appendAdvice =
        "appended lines add up only if all began with the file that you sent, and that has a first line"
    private static let chunkAdvice =
        "to run the members in turn in one folder, add --chunk with their number"
    private static let sequenceAdvice = "to run the members in turn, end --array with %1"
    /// The maximum number of conflicting versions listed in one line, besides the winning file.
    private static let namedMax = 9

    private var lines: [Line] = []

    /// Adds a conflict; `noun` is for a rank or a member, and `version` names its version.
    mutating func add(
        _ conflict: MergeConflict, of noun: String? = nil, version: String = "the task's version",
        mayPart: Bool = false
    ) {
        let (path, other) = (
            DownloadNotices.shown(conflict.path), DownloadNotices.shown(conflict.savedAs)
        )
        let isClash = conflict.clash?.isToolRecord == false
        hasClash = hasClash || isClash
        let change =
            conflict.clash == nil
            ? "has changed since the task was submitted" : "another \(noun ?? "task") wrote too"
        let advice = [
            isClash && conflict.hasLines ? Self.appendAdvice : nil,
            isClash && mayPart ? (isOfJob ? Self.sequenceAdvice : Self.chunkAdvice) : nil,
            mayPart && !isOfJob ? Self.apartAdvice : nil,
        ].compactMap { $0 }
        if let index = lines.firstIndex(where: {
            ($0.reason, $0.isClash) == (conflict.reason, isClash)
        }) {
            guard lines[index].others.count < Self.namedMax else {
                return lines[index].moreCount += 1
            }
            return lines[index].others.append(other)
        }
        let cause =
            switch conflict.reason {
            case .changedLocally: change
            case .differentKind: "is a different kind of file"
            case .outwardLink: "is a link that leaves this folder"
            case .setInUse:
                "goes with a journal or an index, and one of them is locked or has changed"
            case .openForWriting: "a program on this machine has open for writing"
            case .emptyPartial: "the interrupted attempt has left empty"
            case .unkept: "could be neither kept for 'client undo' nor backed up"
            case .unsentJournal: "was not sent, so the task read its database without it"
            }
        lines.append(
            Line(
                reason: conflict.reason,
                first: "kept \(path), which \(cause); \(version) is \(other)", advice: advice,
                isClash: isClash))
    }

    /// The lines for the conflicts added since the last call.
    mutating func take() -> [String] {
        defer { lines = [] }
        return lines.map {
            "client: \($0.first)" + ($0.others.isEmpty ? "" : "; likewise ")
                + $0.others.listed(of: $0.others.count + $0.moreCount)
                + $0.advice.map { "; \($0)" }.joined()
        }
    }
}
