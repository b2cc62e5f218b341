import FileTrees
import Glibc
import Model

/// Finds what the user must know about an ended container's results.
struct OutputRemarks {
    let paths: ContainerPaths

    /// How many entries are looked at in the search for files outside `/work`.
    private static let searchedCountMax = 10_000
    /// Top-level system folders, which are not searched for stray output files.
    private static let systemFolders: Set = [
        "bin", "boot", "dev", "etc", "lib", "lib32", "lib64", "proc", "run", "sbin", "sys", "tmp",
        "usr", "var",
    ]

    /// All remarks, including the `stored` ones made while storing `/work`; blocks.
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
        if isHere, let files = strayFiles().text {
            remarks.append(OutputRemark(.strayFiles, detail: files))
        }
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

    /// The non-empty files in the writable layer; empty ones may be mount points.
    private func strayFiles() -> PathTally {
        let upper = "\(paths.layer)/upper"
        var files = PathTally()
        var (pending, count) = ([""][...], 0)
        while count < Self.searchedCountMax, let folder = pending.popFirst() {
            for name in Files.names(in: upper + folder).sorted().prefix(Self.searchedCountMax)
            where !name.hasPrefix(".") && name != "__pycache__"
                && !(folder.isEmpty && Self.systemFolders.contains(name))
            {
                count += 1
                let path = "\(folder)/\(name)"
                guard let status = Files.status(upper + path) else { continue }
                if status.isDirectory { pending.append(path) }
                if status.isFile, status.st_size > 0 {
                    files.add(Array(path.utf8))
                }
            }
        }
        return files
    }
}
