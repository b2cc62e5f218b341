import ArgumentParser
import ControlAPI

/// The flags of `client run` for the rows of `SpecView.options`, in the order of the help.
struct TaskArguments: ParsableArguments {
    @Option(for: \.name) var name: String?
    @Option(for: \.labels) var labels: [String]
    @Flag(for: \.stdin) var stdin: Bool
    @Flag(for: \.terminal) var tty: Bool
    @Option(for: \.cpus) var cpus: String?
    @Option(for: \.memory) var memory: String?
    @Option(for: \.pids) var pids: String?
    @Option(for: \.image) var image: String?
    @Option(for: \.rootfs) var rootfs: String?
    @Option(for: \.environment) var environment: [String]
    @Option(
        help: ArgumentHelp(
            "Read environment variables from a file with one KEY=VALUE or KEY per line, as "
                + "Docker does. Repeatable.", valueName: "file"))
    var envFile: [String] = []
    @Option(for: \.workdir) var workdir: String?
    @Option(for: \.volumes) var volumes: [String]
    @Option(for: \.restart) var restart: String?
    @Option(for: \.maxAttempts) var maxAttempts: String?
    @Option(for: \.onPartition) var onPartition: String?
    @Option(for: \.retainSeconds) var retain: String?
    @Option(for: \.timeoutSeconds) var timeout: String?
    @Option(for: \.graceSeconds) var grace: String?
    @Option(for: \.constraints) var constraints: [String]
    @Option(for: \.nodes) var nodes: String?
    @Flag(for: \.launcher) var launcher: Bool
    @Option(for: \.gpus) var gpus: String?
    @Option(for: \.resources) var resources: [String]
    @Option(for: \.priority, parsing: .unconditional) var priority: String?
    @Flag(for: \.preemptible) var preemptible: Bool
    @Option(for: \.notBefore) var notBefore: String?

    func read(into spec: inout SpecView) throws {
        try spec.set(\.name, from: name)
        try spec.set(\.labels, from: labels)
        try spec.set(\.stdin, from: stdin)
        try spec.set(\.terminal, from: tty)
        try spec.set(\.cpus, from: cpus)
        try spec.set(\.memory, from: memory)
        try spec.set(\.pids, from: pids)
        try spec.set(\.image, from: image)
        try spec.set(\.rootfs, from: rootfs)
        try spec.set(\.environment, from: try variables())
        try spec.set(\.workdir, from: workdir)
        try spec.set(\.volumes, from: volumes)
        try spec.set(\.restart, from: restart)
        try spec.set(\.maxAttempts, from: maxAttempts)
        try spec.set(\.onPartition, from: onPartition)
        try spec.set(\.retainSeconds, from: retain)
        try spec.set(\.timeoutSeconds, from: timeout)
        try spec.set(\.graceSeconds, from: grace)
        try spec.set(\.constraints, from: constraints)
        try spec.set(\.nodes, from: nodes)
        try spec.set(\.launcher, from: launcher)
        try spec.set(\.gpus, from: gpus)
        try spec.set(\.resources, from: resources)
        try spec.set(\.priority, from: priority)
        try spec.set(\.preemptible, from: preemptible)
        try spec.set(\.notBefore, from: try StartTime.resolve(notBefore))
        if tty, let size = Terminal.sizeHere { spec.terminal = size }
    }

    /// The variables in the order in which they apply: a later one overrides an earlier one.
    func variables() throws -> [String] {
        let read = try envFile.flatMap {
            try RunCommand.reading("--env-file", $0, EnvironmentVariables.file) ?? []
        }
        let given = try RunCommand.reading("--env", environment) { (words) throws(InvalidInput) in
            try EnvironmentVariables.taken(from: words)
        }
        return read + (given ?? [])
    }
}
