import FileTrees
import Model

/// Judges whether a program that has ended has left its checkpoint folder whole.
struct FolderEnd {
    /// The folder as it was left, with its logs set aside.
    let survey: FolderSurvey
    /// Whether the program chose its own end, and so vouches for the folder.
    let isTrusted: Bool
    /// When the program's work was cut short: by the stop, or else by its end; `nil` if unknown.
    let cut: WallTime?
    /// What it may have been writing then; `nil` when the folder is whole.
    let doubtfulFile: TreePath?

    init(
        of folder: CheckpointFolder, _ occasion: CheckpointRequest.Occasion, _ paths: ContainerPaths
    ) throws {
        let open = folder.openFiles
        survey = try folder.survey(settingAside: open.logs)
        isTrusted = occasion != .killed
        let stop = folder.stopTime ?? Files.written(paths.endCauseFile)
        let exit = Files.written(paths.exitFile)
        cut = stop ?? exit
        doubtfulFile = isTrusted ? nil : Self.interruptedFile(survey, open, stop: stop, exit: exit)
    }

    private static func interruptedFile(
        _ survey: FolderSurvey, _ open: OpenFileRecord, stop: WallTime?, exit: WallTime?
    ) -> TreePath? {
        guard let (path, nanoseconds) = survey.latestChange else { return nil }
        // A later change may have completed the file; the times below judge that.
        if let file = open.unfinished, nanoseconds <= open.seenNanoseconds { return file }
        let changed = WallTime(milliseconds: nanoseconds / 1_000_000)
        guard let exit else { return path }
        let isQuiet = changed < (stop ?? exit) && changed + CheckpointPacker.quietTimeMin <= exit
        return isQuiet ? nil : path
    }
}
