import Console
import ControlAPI
import FileTrees
import Glibc

/// Decides which local checkpoint files are sent with a task, and warns about the others.
///
/// A task resumes from these files. Array members must not resume: all members download into one
/// folder, so each would start from another member's state.
struct LocalCheckpoints {
    private let paths: [TreePath]
    private let isArray: Bool
    private let downloads: [String]
    /// Whether the local state stays here, as for a retry that has other checkpoints, or wants none.
    private let areOmitted: Bool

    /// Files whose only purpose is to keep an empty folder in Git.
    private static let placeholders: Set<[UInt8]> = Set(
        [".gitkeep", ".keep", ".gitignore", ".magpieignore"].map { Array($0.utf8) })

    init(for spec: SpecView, areOmitted: Bool = false) throws {
        self.areOmitted = areOmitted
        paths = try Set(spec.checkpointFolders.map { try TreePath($0) }).sorted()
        isArray = spec.array != nil
        downloads = spec.files?.download ?? []
    }

    /// The folders that `--here` sends although Git ignores them.
    var keptFolders: [TreePath] { isArray || areOmitted ? [] : paths.filter { !$0.isRoot } }

    /// Takes the local state out of `sources` if it is omitted, and returns a notice of that;
    /// otherwise checks that it may go.
    func settle(_ sources: inout [PackSource]) throws -> [String] {
        guard areOmitted else {
            try check(sources)
            return []
        }
        var omitted = paths.filter { path in
            !path.isRoot && !sources.contains { $0.destination == path }
        }
        var left = PathTally()
        for path in omitted { try Self.forEachFile(.below(path), of: sources) { left.add($0) } }
        if paths.contains(.root), isArray, !downloads.isEmpty {
            let whole = sources.filter(\.destination.isRoot)
            try Self.forEachFile(.matching(DownloadGlobs(downloads)), of: whole) {
                omitted.append($0)
                left.add($0)
            }
        }
        for index in sources.indices {
            sources[index].omittedPaths += omitted.filter(sources[index].destination.contains)
        }
        let cause = isArray ? "each member has its own checkpoint" : "it starts over"
        let notice =
            left.text.map { ["the retry is not sent the local \($0), since \(cause)"] } ?? []
        let sent = paths.filter { path in
            sources.contains { $0.destination == path && Files.exists($0.path) }
        }
        let folders = sent.map { $0.isRoot ? "." : $0.shownFromHome }
        guard !isArray, !folders.isEmpty else { return notice }
        return notice + [
            "the retry still gets your copy of the checkpoint folder \(folders.abridged); to "
                + "start over, move the saved state out of it"
        ]
    }

    /// Refuses uploads that would give the members of an array each other's state.
    private func check(_ sources: [PackSource]) throws {
        guard isArray else { return }
        for path in paths where !path.isRoot {
            // Allow an explicit --upload into a checkpoint folder: the user intends those files for
            // all array members.
            let unnamed = sources.filter { !path.contains($0.destination) }
            guard let sent = try Self.files(.below(path), of: unnamed).text,
                !sources.contains(where: { $0.destination == path })
            else { continue }
            let word = Shell.quoted("\(path)")
            throw ClientFailure(
                run: "--checkpoint \(word): every member would start from the local \(sent), which "
                    + "may be another member's state; to resume an array, use: client retry "
                    + "--current ID; to start over, move \(word) away; to give it to all members, "
                    + "add: --upload \(word)"
            )
        }
        if paths.contains(.root) { try checkWholeWork(sources) }
    }

    /// For an array with `--checkpoint .`, refuses uploads that may hold an earlier array's state.
    private func checkWholeWork(_ sources: [PackSource]) throws {
        guard !downloads.isEmpty else {
            guard sources.contains(where: \.usesIgnoreRules) else { return }
            throw ClientFailure(
                run:
                    "--checkpoint . with --here would bring all members' state to this folder, and "
                    + "the next array would start from it; name the results with --download, or "
                    + "give --checkpoint a folder")
        }
        let whole = sources.filter(\.destination.isRoot)
        guard let sent = try Self.files(.matching(DownloadGlobs(downloads)), of: whole).text else {
            return
        }
        throw ClientFailure(
            run:
                "--checkpoint .: every member would start with the local \(sent), which --download "
                + "matches and which may be another member's state; to resume an array, use: client "
                + "retry --current ID; to start over, move those files away or add them to .magpieignore"
        )
    }

    /// A notice for each checkpoint folder that `--here` does not send completely.
    func notices(_ sources: [PackSource]) throws -> [String] {
        guard let here = sources.first(where: \.usesIgnoreRules) else { return [] }
        return try paths.compactMap { path in
            try path.isRoot ? Self.rulesNotice(in: here.path) : notice(path, here, sources)
        }
    }

    private static func rulesNotice(in folder: String) -> String? {
        let names = [".gitignore", ".magpieignore"].filter { LocalPath($0, in: folder).type != nil }
        guard !names.isEmpty else { return nil }
        return
            "--checkpoint . stores no new file that a rule of \(names.joined(separator: " or ")) "
            + "excludes; if the program saves to such a path, add a ! rule to .magpieignore"
    }

    private func notice(_ path: TreePath, _ here: PackSource, _ sources: [PackSource]) throws
        -> String?
    {
        let local = LocalPath("\(path)", in: here.path)
        guard local.type == S_IFDIR, !sources.contains(where: { $0.destination == path }),
            !here.omittedPaths.contains(where: { $0.contains(path) })
        else { return nil }
        var sent: Set<TreePath> = []
        try Self.forEachFile(.below(path), of: sources) { sent.insert($0) }
        var left = PathTally()
        var whole = PackSource(path: local.path, destination: path)
        whole.omittedPaths = here.omittedPaths
        // Ignore errors: an unsent file may be unreadable.
        try? Self.forEachFile(.below(path), of: [whole]) {
            if !sent.contains($0) { left.add($0) }
        }
        guard let text = left.text else { return nil }
        let top = LocalPath(here.path).resolved.map { LocalPath("\($0)/\(path)").normalized }
        let cause =
            if isArray {
                "each member has its own checkpoint"
            } else if local.resolved != top {
                "a link leads there"
            } else {
                ".magpieignore excludes it"
            }
        return "the task starts without the local \(text), since \(cause); to send it, add: "
            + "--upload \(Shell.quoted("\(path)"))"
    }

    private static func files(_ selection: PackSelection, of sources: [PackSource]) throws
        -> PathTally
    {
        var tally = PathTally()
        try forEachFile(selection, of: sources) { tally.add($0) }
        return tally
    }

    private static func forEachFile(
        _ selection: PackSelection, of sources: [PackSource], _ body: (TreePath) -> Void
    ) throws {
        var options = PackOptions()
        options.selection = selection
        options.filter = { path, _ in path.name.elementsEqual(".git".utf8) ? .skip : .include }
        try TreePacker.forEachFile(of: sources, options: options) {
            if !placeholders.contains($0.name) { body($0) }
        }
    }
}
