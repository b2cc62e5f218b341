import ControlAPI
import FileTrees

/// How the repeated downloads of a running task, and then its final one, are merged.
///
/// The methods block, and are called while the destination is locked.
protocol Rounds: AnyObject, Sendable {
    /// The state that all those downloads share.
    var local: LocalMerge { get }

    /// Takes back what earlier rounds have brought and a part no longer has; `false` skips the part.
    func begin(_ part: ResultPart, _ reader: PartReader) throws -> Bool

    /// Adjusts one merge of a part; returns the size of its files, if it has left some out.
    func adjust(
        _ options: inout MergeOptions, for part: ResultPart, of task: TaskView, into path: String,
        _ listing: () throws -> FileListing
    ) throws -> UInt64?

    /// Notes that all of a part's files are written.
    func end(_ part: ResultPart)

    /// A notice about what has happened since the last call; `isLast` after the final download.
    func takeNotice(of task: TaskView, isLast: Bool) -> String?
}
