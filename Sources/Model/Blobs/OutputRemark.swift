/// A way in which an attempt's results differ from a local run's; some of them fail the task.
package struct OutputRemark: Hashable, Sendable {
    /// The kinds of remark; the raw values are part of the API.
    package enum Cause: String, Hashable, Sendable, CaseIterable {
        /// The OOM killer killed one of the task's processes, but the program did not fail.
        case memoryKill = "memory_kill"
        /// A leftover background process was killed while it was still computing or writing a file.
        case killedWriter = "killed_writer"
        /// There are new files outside `/work`, the home and the named paths; they are among the outputs.
        case outsideFiles = "outside_files"
        /// A pattern of `--download` matches nothing, so all changed files are among the outputs.
        case unmatched
        /// The task made a Git commit, tag or stash, or changed its branch, and its `.git` does not come back.
        case commit
        /// There are new files in a folder of `--with`; they are among the held files.
        case strayFiles = "stray_files"
        /// No new or changed file matches `--download`.
        case noResult = "no_result"
        /// The same, but the task wrote other files; they are among the held files.
        case otherFiles = "other_files"
        /// The task deleted some of its input files.
        case deletedInputs = "deleted_inputs"
        /// The node lacks the locale of the submitter's shell.
        case missingLocale = "missing_locale"
        /// The kernel refused to start a process or thread, because of the task's limit.
        case processLimit = "process_limit"
        /// A release before 0.9.0 has discarded new files in a task's home.
        case homeFiles = "home_files"
        /// A release before 0.9.0 has discarded new files in dot folders of a task's home.
        case homeSettings = "home_settings"
        /// The task created, changed or deleted files in a data set.
        case dataChanges = "data_changes"
        /// The task opened large files of a data set for writing, which copied them, but only read.
        case dataCopies = "data_copies"
        /// The task installed software, into an installed folder or `~/.local`.
        case installs
        /// The node could not note what the task looked for in its home.
        case unobserved
        /// The process that serves the lowest layer of the task's home was killed.
        case serverKilled = "server_killed"

        /// Whether a task that has exited with 0 fails for this.
        package var failsTask: Bool {
            [
                .memoryKill, .killedWriter, .outsideFiles, .unmatched, .commit, .strayFiles,
                .processLimit, .serverKilled,
            ].contains(self)
        }

        /// Whether the remark is about files that are stored in `TaskFiles.heldFolder`.
        package var holdsFiles: Bool {
            [.strayFiles, .installs, .dataChanges, .otherFiles].contains(self)
        }

        /// The cause's stored one-letter code.
        var letter: Character {
            switch self {
            case .memoryKill: "m"
            case .killedWriter: "k"
            case .outsideFiles: "w"
            case .unmatched: "a"
            case .commit: "g"
            case .strayFiles: "s"
            case .noResult: "n"
            case .otherFiles: "e"
            case .deletedInputs: "d"
            case .missingLocale: "l"
            case .processLimit: "p"
            case .homeFiles: "h"
            case .homeSettings: "c"
            case .dataChanges: "t"
            case .dataCopies: "o"
            case .installs: "i"
            case .unobserved: "u"
            case .serverKilled: "f"
            }
        }
    }

    /// The kind of difference that the remark warns about.
    package let cause: Cause
    /// The paths or names that the remark is about; empty if there are none, or no space for them.
    package let detail: String

    package init(_ cause: Cause, detail: String = "") {
        (self.cause, self.detail) = (cause, detail)
    }

    /// The detail within a size: a quoted path loses its beginning, and anything else goes whole.
    func detail(sizeBytesMax: Int) -> String {
        guard detail.utf8.count > sizeBytesMax else { return detail }
        guard detail.first == "'", sizeBytesMax >= 48 else { return "" }
        let end = detail.utf8.suffix(sizeBytesMax - 4).drop(while: UTF8.isContinuation)
        return "'..." + String(decoding: end, as: UTF8.self)
    }

    /// What has happened and what to do, as a whole clause.
    package var message: String {
        let paths = detail.isEmpty ? "" : ": \(detail)"
        return switch cause {
        case .memoryKill:
            "a process was killed for lack of memory, so results may be incomplete; raise --memory"
        case .killedWriter where detail.isEmpty:
            "a background process was killed before it had finished; let the program wait for it, or end it"
        case .killedWriter:
            "a background process was killed while it wrote a file\(paths); let the program wait "
                + "for it"
        case .outsideFiles:
            "it wrote files where nothing comes back\(paths); in a project, name their folder in "
                + "the command; elsewhere, write them below the working folder"
        case .unmatched:
            "--download matches no file\(paths); all new and changed files are kept"
        case .otherFiles:
            "no new or changed file matches --download, and it wrote others\(paths)"
        case .commit:
            "it made a Git commit, tag, stash or checkout, and only its files come back; do that on your machine"
        case .strayFiles:
            "it wrote into a folder of --with, from which nothing comes back\(paths); write results in the project"
        case .homeFiles, .homeSettings:
            "new files in the home were discarded\(paths)"
        case .installs:
            "what the task installed is not installed for you\(paths); install it on your machine, without 'client run'"
        case .dataChanges:
            "a data set does not keep the task's changes\(paths); write results elsewhere, or store a new "
                + "version with 'client data put'"
        case .dataCopies:
            "large files of a data set were copied, since the task opened them for writing\(paths); "
                + "to save the time and the room, open them read-only"
        case .unobserved:
            "the node could not see what the task looked for in your home\(paths); a file that "
                + "stayed there is not named; send what the task needs with --home-path"
        case .serverKilled:
            "its helper magpie-lookups was killed on the node, so it may have missed files; run it again"
        case .noResult: "no new or changed file matches --download\(paths)"
        case .deletedInputs:
            "files that were sent were deleted\(paths); copying the results home removes them "
                + "there only if the task has --delete"
        case .missingLocale:
            "the node lacks your locale\(paths); the task had C.UTF-8, which sorts and formats "
                + "differently; generate yours on the nodes, or add --env LC_ALL=C.UTF-8"
        case .processLimit:
            "a process or thread could not start, because the task had reached its limit; raise "
                + "--pids (the default is \(UnnamedLimits.pidsLimit)), or start fewer"
        }
    }
}
