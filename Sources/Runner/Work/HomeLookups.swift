import CShims
import FileTrees
import Glibc
import Model

/// The names that a container has asked for in its home, and not found (decision 128).
///
/// `magpie-launch` forks the server that notes them; its `lookups.c` describes the files.
struct HomeLookups {
    private let paths: ContainerPaths
    private let directory: String
    private var foldersFile: String { "\(directory)/folders" }
    private var namesFile: String { "\(directory)/names" }
    private var failureFile: String { "\(directory)/failure" }
    private var servingFile: String { "\(directory)/serving" }
    private var providedFile: String { "\(directory)/provided" }

    /// What shells, Git and Python ask for in nearly every run, in any folder.
    private static let quietNames = Set(
        """
        .bash_login .bash_logout .bash_profile .bashrc .cshrc .editrc .git .gitattributes .gitconfig
        .gitignore .hg .inputrc .lesshst .login .profile .svn .tcshrc .terminfo .viminfo .wget-hsts
        .zlogin .zprofile .zshenv .zshrc HEAD
        """.split(whereSeparator: \.isWhitespace).map(String.init))
    private static let quietPaths: Set = [
        ".config/fish", ".config/git", ".local/lib", ".local/share/fish", ".local/state",
    ]

    init(of paths: ContainerPaths) {
        (self.paths, directory) = (paths, "\(paths.bundle)/lookups")
    }

    // MARK: Before the container is made

    /// Records why the task runs unobserved.
    func noteFailure(_ cause: String) throws(RunnerError) {
        try Files.makeDirectory(directory)
        try Files.write(text: cause, to: failureFile)
    }

    /// Writes the server's plan; the task's layer must have the folders of `home`.
    func prepare(_ home: WatchedHome, isInWork: Bool) throws(RunnerError) {
        let top =
            isInWork ? (paths.work.inputLayers.isEmpty ? [] : [TaskFiles.homeFolder]) : home.top
        let all = top.indices.map { Array(top[...$0]) } + home.folders.dropFirst().map { top + $0 }
        try Files.makeDirectory(directory)
        try Files.write(
            text: (all + [top]).map { $0.map { "/\($0)" }.joined() + "\0" }.joined(),
            to: foldersFile)
        try Files.write(
            text: home.provided.map { $0.joined(separator: "/") + "\0" }.joined(), to: providedFile)
        guard isInWork else { return }
        try Files.makeDirectory(paths.work.homeOverlayWork)
        for folder in home.folders { reveal([TaskFiles.homeFolder] + folder) }
    }

    /// The launcher's leading options, which start the server.
    var arguments: [String] { Files.exists(foldersFile) ? ["--lookups", directory] : [] }

    /// The launcher's option before the overlay that holds the home.
    ///
    /// A whiteout of an earlier upload would hide its name from the lowest layer.
    var layerArguments: [String] {
        guard !arguments.isEmpty else { return [] }
        let hasWhiteout = paths.work.inputLayers.dropLast().contains { layer in
            ([""] + folders).contains { folder in
                Files.names(in: layer + folder).contains { name in
                    (folder != "" || name == TaskFiles.homeFolder)
                        && Self.isWhiteout(Files.status("\(layer)\(folder)/\(name)"))
                }
            }
        }
        return [hasWhiteout && paths.work.homePaths != nil ? "--observe-above" : "--observe"]
    }

    /// Clears the opaque mark that an overlay has put on a folder that it made, as in a restore.
    private func reveal(_ names: [String]) {
        let mark = "\(RootlessUser.current == nil ? "trusted" : "user").overlay.opaque"
        guard let folder = open(names, in: paths.work.root),
            magpie_has_attribute(folder.number, mark) != 0,
            !paths.work.inputLayers.contains(where: { open(names, in: $0) != nil })
        else { return }
        _ = magpie_set_attribute(folder.number, mark, "n", 1)
    }

    // MARK: While and after it runs

    /// The names so far, relative to the home, without those that say nothing.
    var names: Set<TreePath> {
        let provided = Set((Files.read(providedFile) ?? []).split(separator: 0))
        // The last name may be half written.
        let noted = (Files.read(namesFile) ?? []).split(
            separator: 0, omittingEmptySubsequences: false
        ).dropLast()
        return Set(
            noted.filter { !provided.contains($0) }.compactMap { TreePath(valid: Array($0)) }
                .filter { !Self.isQuiet($0) })
    }

    /// The remark on a task that ran unobserved, or whose server was killed.
    var remark: OutputRemark? {
        if let cause = Files.text(failureFile) { return OutputRemark(.unobserved, detail: cause) }
        let wasKilled = !wake() && Files.status(servingFile)?.st_size == 1
        return wasKilled ? OutputRemark(.serverKilled) : nil
    }

    /// Continues a stopped server, for which a kill or a reader would wait; false if it has exited.
    @discardableResult
    func wake() -> Bool {
        guard let file = Descriptor(path: namesFile), !Files.exists(failureFile) else {
            return true
        }
        var lock = flock()
        lock.l_type = Int16(F_WRLCK)
        guard fcntl(file.number, F_GETLK, &lock) == 0, lock.l_type != F_UNLCK, lock.l_pid > 0
        else { return false }
        kill(lock.l_pid, SIGCONT)
        return true
    }

    /// Removes the whiteouts that an ended task has left in a copied home, by deleting its folders.
    func removeWhiteouts() {
        guard paths.work.inputLayers.isEmpty, paths.work.homePaths != nil else { return }
        for var names in folders.map(Files.components) {
            guard let name = names.popLast().map({ FileName($0) }),
                let parent = open([TaskFiles.homeFolder] + names, in: paths.work.root),
                Self.isWhiteout(parent.rawStatus(of: name))
            else { continue }
            unlinkat(parent.number, name.text, 0)
        }
    }

    /// The folders of the server's file system, each with a leading slash.
    private var folders: [String] {
        (Files.read(foldersFile) ?? []).split(separator: 0).map {
            String(decoding: $0, as: UTF8.self)
        }
    }

    /// Opens a folder of the task's, and follows no link.
    private func open(_ names: [String], in top: String) -> Descriptor? {
        names.reduce(Descriptor(path: top, O_DIRECTORY)) { $0?.openFolder(FileName($1)) }
    }

    private static func isWhiteout(_ status: stat?) -> Bool {
        status.map { $0.st_mode & S_IFMT == S_IFCHR && $0.st_rdev == 0 } == true
    }

    private static func isQuiet(_ path: TreePath) -> Bool {
        let name = String(decoding: path.name, as: UTF8.self)
        return quietNames.contains(name) || quietPaths.contains("\(path)")
            || name.hasPrefix(".") && name.hasSuffix("history")
            || "\(path)".hasPrefix(".local/lib/python")
    }
}
