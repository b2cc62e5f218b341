import ControlAPI
import FileTrees

/// How the repeated downloads of a running task, and then its final one, are merged.
///
/// The methods block, and are called while the destination is locked.
protocol Rounds: AnyObject, Sendable {
    /// Whether a round also brings the files from outside the project.
    var bringsHome: Bool { get }

    /// Takes back what earlier rounds have brought and a part no longer has; `false` skips the part.
    func begin(_ part: ResultPart, _ reader: PartReader, in session: DownloadSession) throws -> Bool

    /// How one merge of a part differs from a plain download; `nil` if it does not.
    func rule(for merge: PartMerge) throws -> RoundRule?

    /// Whether the files of earlier rounds are final, once all of this part's are written.
    func settles(_ part: ResultPart) -> Bool

    /// A notice about what has happened since the last call; `isLast` after the final download.
    func takeNotice(of task: TaskView, isLast: Bool, in session: DownloadSession) -> String?
}

extension Rounds {
    var bringsHome: Bool { false }

    func begin(_ part: ResultPart, _ reader: PartReader, in session: DownloadSession) -> Bool {
        true
    }

    func takeNotice(of task: TaskView, isLast: Bool, in session: DownloadSession) -> String? { nil }
}

/// How a round differs from a plain download.
struct RoundRule {
    /// Whether an entry counts.
    let isWanted: (TreeEntry) -> Bool
    /// Whether the user hears of a note now.
    let tells: (MergeNote) -> Bool
    /// Whether an entry is merged again although it has not changed; the flag says if times are set back.
    var isDue: (TreePath, _ isBackdated: Bool) -> Bool = { _, _ in false }
    /// Whether the user hears of a conflict.
    var isNews: (MergeConflict) -> Bool = { _ in true }
    /// Who counts as the files' author, in place of the rank or chunk.
    var author: String?
    /// Whether all attempts count as one.
    var joinsAttempts = false
    /// If set, a file that conflicts waits for the final download, and this is called with its path.
    var postpone: ((String) -> Void)?
}
