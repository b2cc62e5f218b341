import Model
import Table

/// Tasks that are likely to fail alike: an array's members, or one submitter's runs of a program.
enum TaskFamily: Hashable, Sendable {
    case array(TaskID)
    case program(submitter: String?, name: String, script: String)

    /// Programs whose first operand says what really runs.
    private static let interpreters: Set<String> = [
        "sh", "bash", "dash", "zsh", "python", "Rscript", "julia", "node", "perl", "ruby", "java",
        "torchrun", "uv", "env", "make",
    ]
    /// The most bytes of a script's name or text that tell it from others.
    private static let scriptSizeBytesMax = 256

    /// The family of a chunk or a single task; `nil` for other records.
    ///
    /// Digits do not count in a script or a job's name, since loops put their counters there.
    init?(_ spec: TaskSpec) {
        if let chunk = spec.chunk {
            self = .array(chunk.array)
            return
        }
        let kind = spec.kind
        guard kind.runs, kind.startsAlone, kind.hasState else { return nil }
        let name = Self.program(of: spec)
        let operand =
            if spec.isSupervisedJob {
                spec.name
            } else if Self.interpreters.contains(String(name.prefix { $0.isLetter })) {
                spec.command.dropFirst().first {
                    $0.first != "-" && $0 != "run" && !Self.isSetting($0)
                }
            } else {
                String?.none
            }
        let script = (operand ?? "").utf8.prefix(Self.scriptSizeBytesMax)
            .filter { !(UInt8(ascii: "0")...UInt8(ascii: "9")).contains($0) }
        self = .program(
            submitter: spec.submitter, name: name, script: String(decoding: script, as: UTF8.self))
    }

    /// The family for `health`, without arguments, since that may be sent to a chat service.
    var text: String {
        switch self {
        case .array(let id): "array \(id.shortText)"
        case .program(let submitter, let name, _): name + (submitter.map { " of \($0)" } ?? "")
        }
    }

    private static func program(of spec: TaskSpec) -> String {
        guard !spec.isSupervisedJob else { return "Slurm jobs" }
        return spec.command.first?.split(separator: "/").last.map(String.init)
            ?? spec.rootfs.imageName?.description ?? ""
    }

    /// Whether a word is one `NAME=VALUE`, as `env` and `make` take.
    private static func isSetting(_ word: String) -> Bool {
        word.contains("=") && !word.contains(" ")
    }
}
