import Console
package import ControlAPI
import FileTrees
import Foundation
import Model
import OperatingSystem
import Secrets

/// A folder with a `magpie.toml`, in which tasks behave like commands run in the local shell
/// (`Docs/Internals/Decisions/0108`).
package struct Project: Sendable {
    /// The real path of the project's root, which becomes `/work`.
    package let top: String
    /// The real path of the current folder, which is inside the project.
    let folder: String
    /// The contents of `magpie.toml`.
    package private(set) var file = ProjectFile()

    /// Creates a project rooted at the current folder.
    ///
    /// - Throws: `ClientFailure` if the folder is too broad to be a project.
    package init() throws {
        try self.init(top: LocalPath(".").resolved ?? "/", folder: nil)
    }

    /// Stands in for a project around a job that has none, so that its code can be searched.
    package init(around folder: String) { (top, self.folder) = (folder, folder) }

    private init(top: String, folder: String?) throws {
        (self.top, self.folder) = (top, folder ?? top)
        let home = ProcessInfo.processInfo.environment["HOME"].flatMap { LocalPath($0).resolved }
        guard home?.lies(in: top) != true, SoftwareView.isFree(top) || top == TaskFiles.directory
        else {
            throw ClientFailure(
                "\(top) cannot be a project, since every run would send all that is in it; "
                    + (folder == nil ? "" : "remove \(path), and ")
                    + "run 'client init' in the project's own folder",
                code: folder == nil ? 1 : 125)
        }
    }

    /// Finds the project that contains the folder `start`; always `nil` inside a task.
    ///
    /// - Throws: `ClientFailure` with the invalid line of `magpie.toml`.
    package static func find(from start: String = ".") throws -> Project? {
        let variables = ProcessInfo.processInfo.environment
        guard variables["MAGPIE_TASK_ID"] == nil, !Files.exists(TaskClient.folder),
            let folder = LocalPath(start).resolved
        else { return nil }
        let users = [
            geteuid(), geteuid() == 0 ? variables["SUDO_UID"].flatMap { UInt32($0) } : nil,
        ]
        for top in LocalPath(folder).ancestry {
            let path = LocalPath("\(top)/\(ProjectFile.name)").normalized
            guard let owner = Files.owner(ofEntry: path) else { continue }
            guard users.contains(owner), users.contains(Files.target(path)?.st_uid ?? owner) else {
                Output.notice(
                    "ignored \(path), which belongs to another user; work in a copy of your own")
                return nil
            }
            var project = try Project(top: top, folder: folder)
            project.file = try ProjectFile(at: start == "." ? project.path : path, in: top)
            if let own = project.personalFile, Files.exists(own) {
                project.file.add(personal: try ProjectFile(at: own, in: top))
            }
            return project
        }
        return nil
    }

    /// The path of `magpie.toml`, relative to the current folder.
    package var path: String { way(to: ProjectFile.name) }

    /// The file with the user's answers about dot files, which do not belong in a shared project.
    var personalFile: String? {
        LocalPath.base("XDG_CONFIG_HOME", or: ".config", ProcessInfo.processInfo.environment).map {
            "\($0)/magpie/projects/\((LocalPath(top).name ?? "").prefix(48))-\(key(for: "").prefix(8)).toml"
        }
    }

    /// The root of a larger Git repository that contains the project.
    var outerRepository: String? {
        let repository = LocalPath(top).ancestry.first { Files.exists("\($0)/.git") }
        return repository == top ? nil : repository
    }

    /// Makes a path inside the project relative to the current folder.
    package func way(to inside: String = "") -> String {
        LocalPath("\(top)/\(inside)").way(from: folder)
    }

    /// Converts a path relative to the current folder to its absolute path in the task.
    package func place(of word: String, isPattern: Bool = false) -> String {
        var (start, rest) = (LocalPath(folder).below(top), word)
        if word.isAbsolutePath {
            // The shell may have reached the project through a link.
            let above = LocalPath(word).ancestry
            guard
                let own = word.lies(in: top)
                    ? top : above.first(where: { LocalPath($0).resolved == top })
            else { return word }
            (start, rest) = ("", LocalPath(word).below(own))
        }
        if isPattern { start = start.map { #"*?[\"#.contains($0) ? "\\\($0)" : "\($0)" }.joined() }
        guard !word.isEmpty, let names = LocalPath("./\(start)/\(rest)").namesInsideFolder else {
            return word
        }
        return ([TaskFiles.directory] + names).joined(separator: "/")
            + (word.hasSuffix("/") ? "/" : "")
    }

    /// Where a task has a real path of the project: at that path, unless a container needs it for itself.
    package func pathInTask(of path: String) -> String {
        SoftwareLayout(project: top).linksProject ? path : place(of: path)
    }

    /// Leaves keys of `magpie.toml` out.
    package mutating func leaveOut(_ keys: [String]) throws {
        for key in keys { try file.remove(key) }
    }

    /// Applies the project's defaults in a scope to a request, and returns the task options among them.
    package func apply(
        to spec: inout SpecView, _ files: inout FileOptions, for scope: TaskOption.Scopes
    ) throws -> [TaskOption] {
        if let paths = unconfirmedPaths.nonEmpty {
            throw ClientFailure(
                run:
                    "\(path) gives tasks \(paths.map(Shell.quoted).joined(separator: ", ")), outside the "
                    + "project; if you want that, run once: client init --confirm")
        }
        // Never download .git: the task's copy lacks some local settings.
        guard !files.download.contains(where: { $0.lies(in: "\(TaskFiles.directory)/.git") }) else {
            throw ClientFailure(
                run:
                    "--download: a project's .git never comes back; let the task write a patch or a bundle"
            )
        }
        return try preview(&spec, &files, for: scope)
    }

    /// Applies the project's defaults for a dry run, without confirming paths outside the project.
    @discardableResult
    package func preview(
        _ spec: inout SpecView, _ files: inout FileOptions, for scope: TaskOption.Scopes = .project
    ) throws -> [TaskOption] {
        (files.here, files.project) = (true, self)
        let data = try DataPaths.resolve(
            spec.data ?? [], listed: file.options["data"] ?? [], in: self)
        let defaults = try file.fill(&spec, for: scope)
        spec.data = data.nonEmpty
        if folder != top, spec.workdir == nil { spec.workdir = place(of: ".") }
        // `{}` is not expanded in arguments with spaces, so if the project's path has any, rewrite
        // "$PWD/{}" as "/work/{}".
        if top.contains(where: \.isWhitespace) {
            spec.command = spec.command.map {
                $0.contains(ArrayEntries.placeholder)
                    ? $0.replacing(top + "/", with: TaskFiles.directory + "/") : $0
            }
        }
        if files.download.isEmpty, spec.sync != true, scope != .executor {
            files.download = file.options["download"] ?? []
        }
        if !files.withEnv, !files.withoutEnv {
            (files.withEnv, files.withoutEnv) = (
                file.options["with-env"] != nil, file.options["without-env"] != nil
            )
        }
        if file.options["no-cache"] != nil { files.noCache = true }
        files.with += file.installed
        files.homePaths += file.homePaths
        let taken = try files.sources(in: folder).map(\.destination)
        files.upload += file.uploads.filter { !taken.contains($0.destination) }
            .map { "\($0.path):\(TaskFiles.directory)/\($0.destination)" }
        return defaults
    }

    // MARK: Confirmations

    /// The paths outside the project that `magpie.toml` lists, but the user has not yet approved.
    package var unconfirmedPaths: [String] {
        let shared = file.homePaths.filter { !file.personalPaths.contains($0) }
        let local = (file.paths + file.variableFiles + shared).map { LocalPath($0).destination }
        let paths = local.filter { !$0.lies(in: top) } + file.outsideOptions
        let known = paths.isEmpty ? [] : Memo.confirmations.lines
        return paths.filter { !known.contains(key(for: $0)) }
    }

    /// Records that the user has agreed to upload the listed paths outside the project.
    package func confirm() throws {
        let keys = unconfirmedPaths.map(key)
        guard Memo.confirmations.update({ $0 + keys }) else {
            throw ClientFailure(
                "cannot save the confirmation; check that you can write to ~/.config/magpie")
        }
    }

    /// Saves the user's answer about paths such as `~/data`; returns whether that succeeded.
    ///
    /// Dot files go into `personalFile`, and the others into `magpie.toml`.
    @discardableResult
    mutating func saveAnswer(sending sent: [String], keeping kept: [String]) -> Bool {
        var isSaved = true
        for (key, paths) in [("home-path", sent), ("no-home-path", kept)] {
            for isPersonal in [false, true] {
                let edit = ProjectFileEdit(
                    key: key, items: paths.filter { $0.contains("/.") == isPersonal })
                guard !edit.items.isEmpty, !save(edit, isPersonal: isPersonal) else { continue }
                isSaved = false
                let place = isPersonal ? personalFile ?? path : path
                Output.notice(
                    "cannot save your answer for later runs; add to \(place): \(edit.line)")
            }
        }
        return isSaved
    }

    private mutating func save(_ edit: ProjectFileEdit, isPersonal: Bool) -> Bool {
        var added = ProjectFile()
        for item in edit.items { try? added.add(item, as: edit.key, in: top) }
        guard isPersonal else {
            for item in edit.items { try? file.add(item, as: edit.key, in: top) }
            let keys = added.homePaths.map { key(for: LocalPath($0).destination) }
            return Memo.confirmations.update { $0 + keys }
                && edit.save(to: "\(top)/\(ProjectFile.name)")
        }
        file.add(personal: added)
        guard let own = personalFile else { return false }
        if !Files.exists(own) {
            try? Files.makeDirectory(LocalPath(own).parent.path)
            try? Files.write(
                text: "# Your own settings for \(TerminalText.escaped(top))\n", to: own)
        }
        return edit.save(to: own)
    }

    /// Whether advice on a subject is still to be given in this checkout; it then counts as given.
    package func isFirstTime(for subject: String) -> Bool {
        !Memo.advice.add([key(for: subject)]).isEmpty
    }

    /// The `Memo` key for a string, specific to this checkout.
    func key(for text: String) -> String { BlobDigest(hashing: Array("\(top)\0\(text)".utf8)).hex }
}
