import FileTrees
import Glibc
import Model

/// Finds what the user must know about an ended container's results.
struct OutputRemarks {
    let paths: ContainerPaths
    /// Whether the `UnnamedHomeFiles` were stored, with their own remark on what did not fit.
    let isHomeStored: Bool

    /// How many entries are looked at in the search for files outside `/work`.
    private static let searchedCountMax = 10_000
    /// How many of a home's dot folders are searched.
    private static let dotFoldersMax = 64
    /// Top-level system folders, which are not searched for stray output files.
    private static let systemFolders: Set = [
        "bin", "boot", "dev", "etc", "lib", "lib32", "lib64", "proc", "run", "sbin", "sys", "tmp",
        "usr", "var",
    ]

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
        if let files = strayFiles(isHere: isHere).text {
            remarks.append(OutputRemark(.strayFiles, detail: files))
        }
        remarks += DataChanges.remarks(in: layers.filter(DataChanges.isDataSet))
        let home = homeFiles()
        if let files = home.plain.text { remarks.append(OutputRemark(.homeFiles, detail: files)) }
        if let files = home.settings.text {
            remarks.append(OutputRemark(.homeSettings, detail: files))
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

    /// The discarded files that the task wrote to its root file system or installed folders.
    private func strayFiles(isHere: Bool) -> PathTally {
        var files = PathTally()
        if isHere {
            addFiles(in: "\(paths.layer)/upper", shownAt: "", to: &files) {
                [home = paths.submittersHome] in Self.systemFolders.contains($0) || "/\($0)" == home
            }
        }
        for layer in layers where !DataChanges.isDataSet(layer) {
            addFiles(in: "\(layer)/upper", shownAt: Files.text("\(layer)/place") ?? "", to: &files)
            {
                $0.hasSuffix(".lock") || $0.hasSuffix(".pid")
            }
        }
        return files
    }

    /// The container's upper layers over installed folders and data sets.
    private var layers: [String] {
        Files.names(in: paths.softwareLayers).sorted().map { "\(paths.softwareLayers)/\($0)" }
    }

    /// The discarded files in the task's home; `settings` lists dot folders other than `.cache`.
    private func homeFiles() -> (plain: PathTally, settings: PathTally) {
        var (plain, settings) = (PathTally(), PathTally())
        guard let top = paths.writtenHome else { return (plain, settings) }
        // With `homePaths`, the home is in `/work`, and files outside dot folders are outputs.
        let named = paths.work.homePaths?.map { "\($0)".dropFirst(TaskFiles.homeFolder.count + 1) }
        if named == nil, !isHomeStored {
            addFiles(in: top, shownAt: "~", to: &plain) { _ in false }
        }
        for name in Files.names(in: top).sorted().filter({ $0.hasPrefix(".") }).prefix(
            Self.dotFoldersMax)
        where name != ".cache" && named?.contains(name[...]) != true {
            addFiles(in: "\(top)/\(name)", shownAt: "~/\(name)", to: &settings) { path in
                named?.contains { "\(name)/\(path)" == $0 || "\(name)/\(path)".hasPrefix("\($0)-") }
                    == true
            }
        }
        return (plain, settings)
    }

    /// Adds the non-empty files below a folder; empty ones may be mount points.
    private func addFiles(
        in top: String, shownAt place: String, to files: inout PathTally,
        skipping isSkipped: (String) -> Bool
    ) {
        guard Files.status(top)?.isDirectory == true else { return }
        var (pending, count) = ([""][...], 0)
        while count < Self.searchedCountMax, let folder = pending.popFirst() {
            for name in Files.names(in: "\(top)/\(folder)").sorted().prefix(Self.searchedCountMax)
            where !name.hasPrefix(".") && name != "__pycache__" && !isSkipped(folder + name) {
                count += 1
                guard let status = Files.status("\(top)/\(folder)\(name)") else { continue }
                if status.isDirectory { pending.append("\(folder)\(name)/") }
                if status.isFile, status.st_size > 0 {
                    files.add(Array("\(place)/\(folder)\(name)".utf8))
                }
            }
        }
    }
}
