import FileTrees
import Model

/// Decides whether an ended program left its checkpoint folder consistent.
struct FolderEnd {
    /// A scan of the checkpoint folder after the program's exit; log files are listed separately.
    let survey: FolderSurvey
    /// Whether the checkpoint folder counts as consistent, because the processes that wrote it
    /// exited on their own.
    ///
    /// If a rank only hosts the workers of a launcher such as `mpirun`, their exit codes are known
    /// only after the rank is stopped.
    let isTrusted: Bool
    /// The earliest of the stop request, the program's exit and a worker's death; `nil` if unknown.
    let cut: WallTime?
    /// Whether the node had asked the program to stop.
    let wasStopped: Bool
    /// A file that may be half-written; `nil` if the folder is consistent.
    let doubtfulFile: TreePath?

    init(
        of folder: CheckpointFolder, _ occasion: CheckpointRequest.Occasion, _ paths: ContainerPaths
    ) throws {
        let (open, workers) = (folder.openFiles, WorkerRecord(of: folder))
        var growing = GrowingFiles(of: folder)
        survey = try growing.survey(settingAside: open.logs)
        let changed = survey.latestChangeTime
        let stop = folder.stopTime ?? Files.written(paths.endCauseFile)
        wasStopped = stop != nil
        let exit = Files.written(paths.exitFile)
        let (notes, names) = (LeftoverNotes(of: paths), folder.names)
        let isExitTrusted =
            switch occasion {
            case .periodic, .exited: workers?.isExitCodeBlind != true && !RankFolder(paths).isIdle
            case .failed: workers == nil && (stop == nil || open.unfinished == nil)
            // When a task is stopped, its shell is killed last, so judge by how the shell's
            // children exited.
            case .killed: notes.haveChildrenExited && workers == nil
            }
        // A script that exits on the stop signal may leave a child that was still writing.
        let abandoned = (stop == nil ? [] : notes.openFiles).compactMap { names.path(of: $0) }
            .first { folder.contains($0) && !open.logs.contains($0) }
        isTrusted =
            isExitTrusted && abandoned == nil || workers?.vouches(forChangeAt: changed) == true
        let losses = [workers?.firstLoss(affecting: changed), workers?.unseenLoss]
        cut = (losses + [stop ?? exit]).compactMap { $0 }.min()
        // Measure the quiet moment only up to the worker processes' exit, since a launcher like
        // `torchrun` stays idle for a while afterwards.
        var quietEnd = workers == nil ? exit : cut
        if let exit, paths.wasPaused(within: CheckpointPacker.quietTimeMin, of: exit) {
            quietEnd = nil
        }
        doubtfulFile =
            isTrusted
            ? nil : abandoned ?? Self.interruptedFile(survey, open, cut: cut, quietEnd: quietEnd)
    }

    private static func interruptedFile(
        _ survey: FolderSurvey, _ open: OpenFileRecord, cut: WallTime?, quietEnd: WallTime?
    ) -> TreePath? {
        guard let (path, nanoseconds) = survey.latestChange else { return nil }
        // A file open at the last scan counts as half-written, unless the folder has changed since.
        if let file = open.unfinished, nanoseconds <= open.seenNanoseconds { return file }
        guard let cut, let quietEnd else { return path }
        let changed = survey.latestChangeTime
        return changed < cut && changed + CheckpointPacker.quietTimeMin <= quietEnd ? nil : path
    }
}

extension FolderSurvey {
    /// The time of `latestChange`; 1970 if there is none.
    var latestChangeTime: WallTime {
        WallTime(milliseconds: (latestChange?.nanoseconds ?? 0) / 1_000_000)
    }
}
