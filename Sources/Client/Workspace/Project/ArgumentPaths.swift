import Console
import ControlAPI
import FileTrees
import Glibc

/// Warns of paths in a command that the task cannot read or send back, and suggests fixes.
struct ArgumentPaths: Sendable {
    let visible: VisiblePaths
    let plan: UploadPlan
    let home: String?
    /// Whether the task's `~/.cache` is persistent, so that files written there are not lost.
    let hasCache: Bool
    /// The values of the user's variables and of `--grid`.
    let values: [String]
    /// The user's home folder, if paths in it can be uploaded and copied back.
    let userHome: UserHome?
    /// The paths outside the project and the home whose results come back.
    var outside = OutsidePaths()
    /// Whether the task may get files from tasks that it depends on.
    var hasParents = false
    /// Whether the task is a Slurm job, which takes the options of `run` only from the project's file.
    var isJob = false

    private static let shownMax = 3
    /// The maximum number of a command's path-like words that are checked.
    private static let partCountMax = 10_000

    /// The possible paths in a command: arguments, option values, and words of inline scripts.
    static func parts(of command: [String]) -> [String] {
        let parts = zip([""] + command, command).flatMap { before, word -> [String] in
            guard before.hasPrefix("-"), before.count <= 3, before.last == "c",
                word.contains(where: \.isWhitespace)
            else {
                return [beginsAsPath(word) ? word : word.keyAndValue?.value ?? word]
            }
            // Split an inline script into words. If the script has a `cd`, skip `..` paths, since
            // the folder that they start from is unknown.
            let words = word.replacing("HOME\"/", with: "HOME/").split {
                $0.isWhitespace || "\"';|&<>()".contains($0)
            }.flatMap { fields(of: String($0)) }
            return words.filter { !(words.contains("cd") && $0.hasPrefix("..")) }
        }
        return Array(parts.prefix(partCountMax)).filter { !$0.isEmpty }.distinct
    }

    /// Splits a word at `=` and `,`, except inside a path such as `../runs/lr=0.1,seed=2`.
    static func fields(of word: String) -> [String] {
        var fields: [String] = []
        for item in word.fields(separatedBy: ",") {
            let pieces = item.fields(separatedBy: "=")
            for (index, piece) in pieces.enumerated() {
                guard let last = fields.last, beginsAsPath(last), !beginsAsPath(piece),
                    index > 0 || last.contains("=") && pieces.count > 1
                else {
                    fields.append(piece)
                    continue
                }
                fields[fields.count - 1] += (index > 0 ? "=" : ",") + piece
            }
        }
        return fields.filter { !$0.isEmpty }
    }

    private static func beginsAsPath(_ word: String) -> Bool {
        ["/", "./", "../", "~/", "$HOME/", "${HOME}/"].contains(where: word.hasPrefix)
    }

    /// The warnings; read this after the project has been walked.
    var lines: [String] {
        let exclusions = plan.exclusions.filter { $0.value == .rule }
        var (lines, options, typed) = ([String](), [String](), TypedCommand.current)
        var spellings: Set<String> = []
        for part in Self.parts(of: plan.command).flatMap({ userHome?.pieces(of: $0) ?? [$0] }) + [
            "."
        ] {
            let path =
                part.hasPrefix("~/")
                ? (home ?? "~") + part.dropFirst() : VisiblePaths.path(in: part)
            guard
                let cure = cure(forOutside: path) ?? cure(for: path, among: exclusions)
                    ?? cure(forInstalled: path)
            else {
                continue
            }
            lines.append(cure.text)
            options += [cure.option].compactMap { $0 }
            if cure.option == nil, cure.spelling.map({ spellings.insert($0).inserted }) != true {
                typed = nil
            }
            guard let spelling = cure.spelling, let command = typed?.command else { continue }
            typed?.command = command.map {
                $0.replacing(VisiblePaths.path(in: part), with: spelling)
            }
        }
        for text in ProjectCode.paths(inScriptsOf: plan.command) {
            let path = text.hasPrefix("~/") ? (home ?? "~") + text.dropFirst() : text
            guard !visible.project.file.keepsHome(LocalPath(path, in: visible.project.folder).path)
            else { continue }
            if let option = userHome.flatMap({ HomePaths.option(for: path, in: $0, visible) }) {
                guard !options.contains(option), hasContent(path) else { continue }
                lines.append(
                    "the script names \(Shell.quoted(path)), which is not part of the run; to send it, "
                        + "add: \(option)")
                options.append(option)
                continue
            }
            // Many strings in a script only look like paths, so count only those that exist.
            guard LocalPath(path).names.count > 1, let cure = cure(forOutside: path),
                let option = cure.option,
                cure.spelling.map({ $0.isAbsolutePath && Files.exists(LocalPath($0).parent.path) })
                    == true
            else { continue }
            lines.append(cure.text)
            options.append(option)
            if cure.spelling != path { typed = nil }
        }
        // Skip colon-separated lists, and paths in /tmp, which the task may use as scratch space.
        for path in values.prefix(Self.partCountMax).map(VisiblePaths.path)
        where !path.contains(":") && (!path.lies(in: "/tmp") || home.map(path.lies) == true) {
            guard let cure = cure(forOutside: path) else { continue }
            lines.append(cure.text)
            typed = nil
        }
        if let pipe = plan.command.first(where: { $0.hasPrefix("/dev/fd/6") }) {
            lines.append(
                "the task will not see your shell's \(pipe); put <(...) inside bash -c '...'")
            typed = nil
        }
        guard let all = lines.distinct.nonEmpty else { return [] }
        let more =
            all.count > Self.shownMax ? "likewise \(all.count - Self.shownMax) more paths" : nil
        return all.prefix(Self.shownMax)
            + [more, typed?.example(adding: options.distinct)].compactMap { $0 }
    }

    /// Whether there is something to send at a path, or at what its wildcards or variables may stand for.
    private func hasContent(_ path: String) -> Bool {
        let local = LocalPath(path, in: visible.project.folder)
        return local.type != nil || path.contains(where: "{*?[$".contains)
    }

    private typealias Cure = (text: String, option: String?, spelling: String?)

    private func cure(forOutside path: String) -> Cure? {
        // The word may be just the start of a quoted path that contains a space.
        guard !path.hasSuffix("\\"), !visible.project.top.hasPrefix(path + " "),
            let real = visible.missing(path), let name = LocalPath(real).name
        else { return nil }
        // That is an installer's prefix, and the node tells what was installed there.
        guard userHome?.name(of: real) != ".local" else { return nil }
        let start = "\(Shell.quoted(path)) is outside the project, so "
        let isPattern = name.contains(where: "*?".contains)
        let isEmpty = LocalPath(real).type == S_IFDIR && LocalPath(real).entries.isEmpty
        let cache = LocalPath("\(home ?? "")/.cache").destination
        if hasCache, real == cache || real.lies(in: cache) && LocalPath(real).type == nil {
            let text =
                "\(Shell.quoted(path)) lies in the node's cache, so what the task writes there stays on the node"
            return real == cache ? nil : (text, nil, nil)
        }
        guard !outside.sent.contains(where: { real.lies(in: $0.real) }) else { return nil }
        let isInHome = userHome?.name(of: real) != nil && plan.landings.home != nil
        let comesBack = outside.contains(real) || isInHome
        guard LocalPath(real).type != nil && !isEmpty || isPattern else {
            guard !comesBack else { return nil }
            // Suggest a name that matches no existing file, however `{}` is filled in.
            let taken = Files.names(in: visible.project.folder)
            let free = ([name] + (1...9).map { "out\($0)-\(name)" }).first { candidate in
                !taken.contains { $0.hasPrefix(candidate.prefix { $0 != "{" }) }
            }
            return (
                start + "what the task writes there will not come back; use a path inside it", nil,
                free
            )
        }
        let loss =
            start + "the task will not see it"
            + (comesBack ? "; " : ", and what it writes there will not come back; ")
        // What a task writes into a folder of `--with` does not come back.
        if let userHome, userHome.isHidden(real), !isJob,
            let option = HomePaths.option(for: real, in: userHome, visible, allowsDots: true)
        {
            return (loss + "to send it, add: \(option)", option, real)
        }
        let folder = LocalPath(real).type == S_IFDIR ? real : LocalPath(real).parent.path
        if SoftwareView.isFree(folder), !visible.project.top.lies(in: folder),
            home?.lies(in: folder) != true
        {
            let option = "--with \(Shell.quoted(folder))"
            let way = path == real ? "" : "write its real path, and "
            guard !isJob else {
                let key = "with = [\(ProjectFileEdit.list([folder]))]"
                let cure = "put \(key) into \(ProjectFile.name), and run: client init --confirm"
                return (loss + "to send it, \(way)\(cure)", nil, nil)
            }
            return (loss + "to send it, \(way)add: \(option)", option, real)
        }
        guard LocalPath(real).type == S_IFREG, !isJob else {
            return (loss + "use a path inside it", nil, nil)
        }
        let option = "--upload \(Shell.quoted(real))"
        return (loss + "to send it, write only its name, and add: \(option)", option, "./\(name)")
    }

    /// Warns if an output path is inside an installed folder in the user's home, since such a
    /// folder is never copied back.
    private func cure(forInstalled path: String) -> Cure? {
        guard userHome?.name(of: path)?.contains("{") == false, path.isAbsolutePath,
            LocalPath(path).type == nil,
            case let real = LocalPath(path).destination, !real.lies(in: visible.project.top),
            let folder = plan.software?.places.first(where: real.lies)
        else { return nil }
        return (
            "\(Shell.quoted(path)) lies in \(Shell.quoted(folder)), which is sent as installed software, so what "
                + "the task writes there will not come back; for data, use --home-path in place of --with",
            nil, nil
        )
    }

    private func cure(for path: String, among exclusions: [TreePath: Exclusion]) -> Cure? {
        guard !exclusions.isEmpty, let place = try? TreePath(visible.project.place(of: path)),
            let top = sequence(first: place, next: { $0.isRoot ? nil : $0.parent }).first(where: {
                exclusions[$0] != nil
            }),
            !plan.sources.dropFirst().contains(where: { $0.destination.contains(place) }),
            case let local = LocalPath(path, in: visible.project.folder),
            local.type == S_IFREG || !local.entries.isEmpty
        else { return nil }
        let word = Shell.quoted(visible.project.way(to: "\(top)"))
        let exception = hasParents ? ", but for what earlier steps wrote there" : ""
        return (
            "the task will not see \(word), which .magpieignore excludes\(exception); to send it, add: --upload \(word)",
            "--upload \(word)", nil
        )
    }
}
