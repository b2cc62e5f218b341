import Synchronization

/// Shared state for one upload's ignore rules: cached Git queries and a warning callback.
///
/// Git is queried once per repository, however often the folder is walked.
package final class IgnoreContext: Hashable, Sendable {
    /// The result of querying Git about a folder.
    struct Answer: Sendable {
        /// The tracked files, plus untracked files that are not ignored; `nil` if Git cannot list
        /// them.
        var listing: GitListing?
        /// The path of the user's global ignore file.
        var excludesPath: [UInt8]?
    }

    private let environment: [String: String]
    private let git: GitProgram?
    private let report: @Sendable (String) -> Void
    private let answers = Mutex<[[UInt8]: Answer]>([:])
    private let warnings = Mutex<Set<String>>([])

    private let excluded = Mutex<[TreePath: Exclusion]>([:])
    /// The project paths that occur in the task's command; a cache or build folder that contains
    /// one of them is sent rather than excluded.
    private let projectPaths: [[UInt8]]?

    private static let warningCountMax = 10
    /// The most excluded entries that are recorded.
    private static let exclusionCountMax = 100_000

    /// Finds Git and its config through `environment`; `warn` is called once per distinct warning.
    ///
    /// With `projectPaths` the folder is a project, so Git-ignored files are sent too.
    package init(
        environment: [String: String], projectPaths: [String]? = nil,
        warn: @escaping @Sendable (String) -> Void
    ) {
        self.projectPaths = projectPaths?.map { $0.utf8 + [.slash] }
        self.environment = environment
        git = GitProgram(environment: environment)
        report = warn
    }

    /// Whether the folder is a project, so Git-ignored files are sent too.
    package var isProject: Bool { projectPaths != nil }

    /// The paths that this upload's folder walks have excluded so far, with the reasons.
    package var exclusions: [TreePath: Exclusion] { excluded.withLock { $0 } }

    func note(_ path: TreePath, _ cause: Exclusion) {
        excluded.withLock { if $0.count < Self.exclusionCountMax { $0[path] = cause } }
    }

    /// Whether the task's command refers to this folder, or to something in it.
    func isNamed(_ folder: [UInt8]) -> Bool {
        projectPaths?.contains { $0.starts(with: folder + [.slash]) } == true
    }

    /// The content of the user's global ignore file, known after the first walk.
    var userRules: [UInt8]? {
        answers.withLock { $0.min { $0.key.count < $1.key.count } }?.value.excludesPath.flatMap(
            GitFolder.text(at:))
    }

    /// Compares by identity.
    package static func == (left: IgnoreContext, right: IgnoreContext) -> Bool { left === right }

    /// Hashes the identity.
    package func hash(into hasher: inout Hasher) { hasher.combine(ObjectIdentifier(self)) }

    /// Queries Git about the uploaded folder (`isTop`), or about a repository inside it.
    ///
    /// `repository` is the nearest folder at or above it that has a `.git`.
    func answer(about folder: [UInt8], isTop: Bool, repository: [UInt8]?) -> Answer {
        answers.withLock { answers in
            let answer = answers[folder] ?? ask(about: folder, isTop: isTop, repository: repository)
            answers[folder] = answer
            return answer
        }
    }

    func warn(_ text: String) {
        let count = warnings.withLock {
            $0.count <= Self.warningCountMax && $0.insert(text).inserted ? $0.count : nil
        }
        guard let count else { return }
        report(
            count <= Self.warningCountMax ? text : "more warnings about ignore rules are not shown")
    }

    private func ask(about folder: [UInt8], isTop: Bool, repository: [UInt8]?) -> Answer {
        let isInRepository = repository != nil
        let bases = [environment["XDG_CONFIG_HOME"], environment["HOME"].map { "\($0)/.config" }]
        let base = bases.compactMap { $0 }.first { !$0.isEmpty }
        var answer = Answer(excludesPath: base.map { Array("\($0)/git/ignore".utf8) })
        // Git hooks run with GIT_DIR set but not GIT_WORK_TREE, which would make any subfolder the
        // root of the work tree. So inside a repository, use GIT_DIR only if both are set.
        let isNamed =
            isTop && environment["GIT_DIR"] != nil
            && (environment["GIT_WORK_TREE"] != nil || !isInRepository)
        let consequence = "so tracked files that match an ignore rule are not sent"
        guard let git = isNamed ? git : git?.withoutRepositoryVariables else {
            if isInRepository, !isProject { warn("Git is not installed, \(consequence)") }
            return answer
        }
        do {
            let setting = try git.output(
                of: ["config", "-z", "--path", "core.excludesFile"], in: folder, codes: [0, 1])
            if !setting.isEmpty { answer.excludesPath = Array(setting.dropLast()) }
            if isNamed || isInRepository {
                answer.listing = try Self.listing(of: folder, in: repository, from: git)
            }
        } catch {
            guard !isProject else { return answer }
            warn(
                "Git failed in \(FileTreeError.quoted(folder)) (\(error.cause)), \(consequence); "
                    + "run 'git status' there to see what to do")
        }
        return answer
    }

    private static func listing(
        of folder: [UInt8], in repository: [UInt8]?, from git: GitProgram
    ) throws(GitProgram.Failure) -> GitListing? {
        let isInside = try git.output(of: ["rev-parse", "--is-inside-work-tree"], in: folder)
        guard isInside.starts(with: "true".utf8) else { return nil }
        let paths = try git.output(
            of: ["ls-files", "-z", "--cached", "--others", "--exclude-standard"], in: folder)
        // Probe the file system: `core.ignoreCase` may be stale in a copied repository.
        let probe = repository.flatMap { GitFolder.resolved($0 + "/.GIT".utf8) }
        return GitListing(paths, ignoresCase: probe != nil)
    }
}
