import Synchronization

/// What the ignore rules of one upload take from outside its folder: Git's answers, and a user to warn.
///
/// Git is asked once about each repository, however often the folder is walked.
package final class IgnoreContext: Hashable, Sendable {
    /// What Git says about a folder.
    struct Answer: Sendable {
        /// Its tracked files and the others that are not ignored; `nil` if Git cannot tell.
        var listing: GitListing?
        /// The user's own ignore file, which holds for all repositories.
        var excludesPath: [UInt8]?
    }

    private let environment: [String: String]
    private let git: GitProgram?
    private let report: @Sendable (String) -> Void
    private let answers = Mutex<[[UInt8]: Answer]>([:])
    private let warnings = Mutex<Set<String>>([])

    private static let warningCountMax = 10

    /// Uses the Git and the settings of an environment; `warn` gets each warning once.
    package init(environment: [String: String], warn: @escaping @Sendable (String) -> Void) {
        self.environment = environment
        git = GitProgram(environment: environment)
        report = warn
    }

    /// Compares by identity.
    package static func == (left: IgnoreContext, right: IgnoreContext) -> Bool { left === right }

    /// Hashes the identity.
    package func hash(into hasher: inout Hasher) { hasher.combine(ObjectIdentifier(self)) }

    /// Asks about the folder that is sent (`isTop`), or about a repository inside it.
    func answer(about folder: [UInt8], isTop: Bool, isInRepository: Bool) -> Answer {
        answers.withLock { answers in
            let answer =
                answers[folder] ?? ask(about: folder, isTop: isTop, isInRepository: isInRepository)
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

    private func ask(about folder: [UInt8], isTop: Bool, isInRepository: Bool) -> Answer {
        let bases = [environment["XDG_CONFIG_HOME"], environment["HOME"].map { "\($0)/.config" }]
        let base = bases.compactMap { $0 }.first { !$0.isEmpty }
        var answer = Answer(excludesPath: base.map { Array("\($0)/git/ignore".utf8) })
        // A hook sets GIT_DIR alone, which would make any subfolder the top of the working tree.
        let isNamed =
            isTop && environment["GIT_DIR"] != nil
            && (environment["GIT_WORK_TREE"] != nil || !isInRepository)
        let consequence = "so tracked files that match an ignore rule are not sent"
        guard let git = isNamed ? git : git?.withoutRepositoryVariables else {
            if isInRepository { warn("Git is not installed, \(consequence)") }
            return answer
        }
        do {
            try fill(&answer, from: git, in: folder, lists: isNamed || isInRepository)
        } catch {
            warn(
                "Git failed in \(FileTreeError.quoted(folder)) (\(error.cause)), \(consequence); "
                    + "run 'git status' there to see what to do")
        }
        return answer
    }

    private func fill(
        _ answer: inout Answer, from git: GitProgram, in folder: [UInt8], lists: Bool
    ) throws(GitProgram.Failure) {
        let settings = try git.output(
            of: ["config", "-z", "--path", "--get-regexp", #"^core\.(excludesfile|ignorecase)$"#],
            in: folder, codes: [0, 1])
        var ignoresCase = false
        for setting in settings.split(separator: 0) {
            let value = Array(setting.drop { $0 != .newline }.dropFirst())
            if setting.starts(with: "core.excludesfile".utf8) {
                answer.excludesPath = value
            } else {
                let word = String(decoding: value, as: UTF8.self).lowercased()
                ignoresCase = ["true", "yes", "on", "1"].contains(word)
            }
        }
        guard lists else { return }
        let isInside = try git.output(of: ["rev-parse", "--is-inside-work-tree"], in: folder)
        guard isInside.starts(with: "true".utf8) else { return }
        let paths = try git.output(
            of: ["ls-files", "-z", "--cached", "--others", "--exclude-standard"], in: folder)
        answer.listing = GitListing(paths, ignoresCase: ignoresCase)
    }
}
