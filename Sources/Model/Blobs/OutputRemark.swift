/// Something that made an attempt's results differ from those of a local run; it changes no exit code.
package struct OutputRemark: Hashable, Sendable {
    /// The causes; the raw values are part of the API.
    package enum Cause: String, Hashable, Sendable, CaseIterable {
        /// The kernel killed a process for lack of memory, and the program did not fail.
        case memoryKill = "memory_kill"
        /// A process that the program had left behind was killed at work, or while it wrote a file.
        case killedWriter = "killed_writer"
        /// There are new files outside `/work`.
        case strayFiles = "stray_files"
        /// No file that it made or changed matches `--download`.
        case noResult = "no_result"
        /// It deleted files that were sent.
        case deletedInputs = "deleted_inputs"
        /// The node lacks the locale of the submitter's shell.
        case missingLocale = "missing_locale"
        /// The kernel refused to start a process or thread, because of the task's limit.
        case processLimit = "process_limit"

        /// How it is stored.
        var letter: Character {
            switch self {
            case .memoryKill: "m"
            case .killedWriter: "k"
            case .strayFiles: "s"
            case .noResult: "n"
            case .deletedInputs: "d"
            case .missingLocale: "l"
            case .processLimit: "p"
            }
        }
    }

    /// The cause.
    package let cause: Cause
    /// The paths or names, for people; empty if there are none, or there was no room for them.
    package let detail: String

    /// Describes a remark.
    package init(_ cause: Cause, detail: String = "") {
        (self.cause, self.detail) = (cause, detail)
    }

    /// What has happened and what to do, as a whole clause.
    package var message: String {
        let paths = detail.isEmpty ? "" : ": \(detail)"
        return switch cause {
        case .memoryKill:
            "a process was killed for lack of memory, so results may be incomplete; raise --memory"
        case .killedWriter where detail.isEmpty:
            "a background process was killed before it had finished; let the program wait for it"
        case .killedWriter:
            "a background process was killed while it wrote a file\(paths); let the program wait "
                + "for it"
        case .strayFiles:
            "new files outside \(TaskFiles.directory) were discarded\(paths); write results "
                + "inside the folder that is sent"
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
