import ControlAPI
import Foundation
import Model

/// The command line that submits a task like one that is shown.
///
/// Values of the environment are not shown: where they are missing, the line takes them from where it is run.
struct RunLine {
    /// Its words, before a shell reads them.
    private(set) var words = ["client", "run"]

    private static let usual = SpecView(TaskSpec(command: []))

    init(_ spec: SpecView) {
        let usual = RunLine.usual
        add("--name", spec.name)
        add("--label", spec.labels)
        if spec.stdin == true { words.append("-i") }
        if spec.terminal != nil { words.append("-t") }
        // An older version does not say what was named; three default values stand for nothing.
        let isUsual = (spec.cpus, spec.memory, spec.pids) == (usual.cpus, usual.memory, usual.pids)
        let unnamed = spec.unnamedLimits ?? (isUsual ? ["cpus", "memory", "pids"] : [])
        if !unnamed.contains("cpus") { add("--cpus", spec.cpus.map(RunLine.number)) }
        if !unnamed.contains("memory") { add("--memory", spec.memory.map(RunLine.size)) }
        if !unnamed.contains("pids") { add("--pids", spec.pids.map { "\($0)" }) }
        add("--image", spec.image)
        add("--rootfs", spec.rootfs)
        add("--env", spec.environment)
        add("--workdir", spec.workdir)
        add("--volume", spec.volumes)
        // What reads input never runs again, without being told.
        if spec.restart != usual.restart, spec.stdin != true { add("--restart", spec.restart) }
        add("--max-attempts", spec.maxAttempts.map { "\($0)" })
        if spec.onPartition != usual.onPartition { add("--on-partition", spec.onPartition) }
        add("--retain", spec.retainSeconds.map(RunLine.seconds))
        add("--timeout", spec.timeoutSeconds.map(RunLine.seconds))
        if spec.graceSeconds != usual.graceSeconds {
            add("--grace", spec.graceSeconds.map(RunLine.seconds))
        }
        add("--constraint", spec.constraints)
        addContainer(of: spec)
        if spec.command.first?.hasPrefix("-") == true { words.append("--") }
        words += spec.command
    }

    private mutating func addContainer(of spec: SpecView) {
        add("--user", spec.user)
        add("--hostname", spec.hostname)
        add("--entrypoint", spec.entrypoint.map { $0.joined(separator: " ") })
        add("--stop-signal", spec.stopSignal)
        if spec.network != RunLine.usual.network { add("--network", spec.network) }
        add("--tmpfs", spec.tmpfs)
        if spec.userns == true { words.append("--userns") }
        if spec.readOnly == true { words.append("--read-only") }
        add("--cap-drop", spec.capDrop)
        add("--cap-add", spec.capAdd)
        add("--ulimit", spec.ulimits)
        add("--shm-size", spec.shmSize.map(RunLine.size))
        add("--disk", spec.disk.map(RunLine.size))
        if spec.bestEffort == true { words.append("--best-effort") }
    }

    /// The line as a shell takes it.
    var text: String { words.map(RunLine.quoted).joined(separator: " ") }

    private mutating func add(_ option: String, _ value: String?) {
        if let value { words += [option, value] }
    }

    private mutating func add(_ option: String, _ values: [String]?) {
        for value in values ?? [] { words += [option, value] }
    }

    private static func number(_ number: Double) -> String {
        number == number.rounded() ? "\(Int(number))" : "\(number)"
    }

    private static func seconds(_ seconds: Double) -> String { "\(number(seconds))s" }

    /// A size in the largest unit that leaves a whole number.
    private static func size(_ bytes: UInt64) -> String {
        for (unit, factor) in [("G", 1 << 30), ("M", 1 << 20), ("K", 1 << 10)] as [(String, UInt64)]
        where bytes > 0 && bytes.isMultiple(of: factor) {
            return "\(bytes / factor)\(unit)"
        }
        return "\(bytes)"
    }

    /// A word in quotes if a shell would read anything into it.
    static func quoted(_ word: String) -> String {
        if let escaped = TerminalText.dollarQuoted(word) { return escaped }
        let isPlain = word.utf8.allSatisfy { byte in
            (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(byte)
                || (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(byte | 32)
                || "-_./:=,+@%".utf8.contains(byte)
        }
        guard !isPlain || word.isEmpty else { return word }
        return "'\(word.fields(separatedBy: "'").joined(separator: #"'\''"#))'"
    }
}
