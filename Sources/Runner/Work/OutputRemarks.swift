import FileTrees
import Model

/// Finds what the user must know about an ended container's results.
struct OutputRemarks {
    let paths: ContainerPaths

    /// All remarks, including the `stored` ones made while storing `/work`; blocks the thread.
    func all(beside stored: [OutputRemark], limits: LimitEvents) -> [OutputRemark] {
        let (isHere, code) = (Files.exists(paths.hereMark), paths.exitCode)
        // A failed or stopped program is not expected to leave results.
        let isSuccess = code == 0 && paths.endCause == nil
        var remarks: [OutputRemark] = []
        if limits.memoryKillCount > 0,
            code == 0
                || paths.memberCount != nil && ChunkResults(paths: paths).outOfMemoryCount() == 0
        {
            remarks.append(OutputRemark(.memoryKill))
        }
        if limits.refusedForkCount > 0 { remarks.append(OutputRemark(.processLimit)) }
        let notes = LeftoverNotes(of: paths)
        if let members = notes.membersWithoutResult, !stored.contains(OutputRemark(.noResult)) {
            remarks.append(OutputRemark(.noResult, detail: members))
        }
        if let file = notes.writtenFile {
            var tally = PathTally()
            if !file.isEmpty { tally.add(Array(file.utf8)) }
            remarks.append(OutputRemark(.killedWriter, detail: tally.text ?? ""))
        }
        remarks += HeldFiles(of: paths).remarks
        remarks += [HomeLookups(of: paths).remark].compactMap { $0 }
        if let locale = Files.read(paths.missingLocaleFile) {
            var tally = PathTally()
            tally.add(locale)
            remarks.append(OutputRemark(.missingLocale, detail: tally.text ?? ""))
        }
        return remarks
            + stored.filter {
                $0.cause == .noResult
                    ? isSuccess
                    : $0.cause != .deletedInputs || isHere && !Files.exists(paths.deleteMark)
            }
    }
}
