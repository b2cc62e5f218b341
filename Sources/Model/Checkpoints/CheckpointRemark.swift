/// What a user should know about a checkpoint that was stored.
package struct CheckpointRemark: Hashable, Sendable {
    /// The kinds of checkpoint remark; the raw values are persisted.
    package enum Cause: String, Hashable, Sendable, CaseIterable {
        /// Ranks wrote different content to one path, and the lowest rank's was kept.
        case ranksDiffer = "ranks_differ"
        /// A rank ran under an older release, so its files are missing.
        case rankZeroOnly = "rank_zero_only"
        /// A checkpoint folder lacks some ranks' files, which were overwritten before being read.
        case folderIncomplete = "folder_incomplete"
        /// Live sync stored `/work`, but reused the previous copy of the `--checkpoint` folders.
        case folderKept = "folder_kept"
        /// A checkpoint lacks some of the job's other outputs, or has older versions of them.
        case outputsLeftOut = "outputs_left_out"
    }

    /// What the remark about the checkpoint warns of.
    package let cause: Cause
    /// The path, nodes or reason that the remark mentions, for display.
    package let detail: String

    package init(_ cause: Cause, detail: String) {
        self.cause = cause
        self.detail = detail.cut(toBytes: CheckpointFailure.detailSizeBytesMax)
    }

    /// What has happened and what to do, as a whole clause.
    package var message: String {
        switch cause {
        case .ranksDiffer:
            "ranks saved different content as \(detail), and the checkpoint has that of the lowest "
                + "rank; give each rank's file a name of its own"
        case .rankZeroOnly:
            "the checkpoint has only the files of rank 0, because the attempt began under an older "
                + "release on \(detail); upgrade all nodes"
        case .folderIncomplete:
            "\(detail) lacks the other ranks' files, which they overwrote with their next save; give "
                + "each save's temporary folder a name of its own, such as tmp-5"
        case .folderKept:
            "the last changes in the folder of --checkpoint were not stored: \(detail)"
        case .outputsLeftOut:
            "the checkpoint is whole, but lacks the latest of some other outputs: \(detail)"
        }
    }
}
