import ArgumentParser
import Console
import ControlAPI
import Submission

/// The flags that name a task and set up its process, in the order of the help.
struct TaskArguments: ParsableArguments {
    @Option(for: \.name) var name: String?
    @Option(for: \.labels) var labels: [String]
    @Flag(for: \.stdin) var stdin: Bool
    @Flag(for: \.terminal) var tty: Bool
    @Option(for: \.image) var image: String?
    @Option(for: \.rootfs) var rootfs: String?
    @Option(for: \.environment) var environment: [String]
    @Option(
        help: ArgumentHelp(
            "Read environment variables from a file with one KEY=VALUE or KEY per line, as "
                + "dotenv and Compose do. Repeatable.", valueName: "file"))
    var envFile: [String] = []
    @Option(for: \.workdir) var workdir: String?
    @Option(for: \.volumes) var volumes: [String]

    func read(into spec: inout SpecView) throws {
        try spec.set(\.name, from: name)
        try spec.set(\.labels, from: labels)
        try spec.set(\.stdin, from: stdin)
        try spec.set(\.terminal, from: tty)
        try spec.set(\.image, from: image)
        try spec.set(\.rootfs, from: rootfs)
        try spec.set(\.environment, from: try variables())
        try spec.set(\.workdir, from: workdir)
        try spec.set(\.volumes, from: volumes)
        if tty, let size = Terminal.sizeHere { spec.terminal = size }
    }

    /// The `--env-file`, `--env` and `--workdir` options as typed, without variables' values.
    var typedOptions: [String] {
        envFile.typed("--env-file") + environment.map { $0.keyAndValue?.key ?? $0 }.typed("--env")
            + (workdir.map { [$0] } ?? []).typed("--workdir")
    }

    /// The variables in the order in which they apply: a later one overrides an earlier one.
    func variables() throws -> [String] {
        let read = try envFile.flatMap {
            try RunRequest.reading("--env-file", $0, EnvironmentVariables.file) ?? []
        }
        let given = try RunRequest.reading("--env", environment) { (words) throws(InvalidInput) in
            try EnvironmentVariables.taken(from: words)
        }
        return read + (given ?? [])
    }
}
