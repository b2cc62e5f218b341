import ArgumentParser
import ControlAPI

/// The options of `client run` that set environment variables.
struct EnvironmentArguments: ParsableArguments {
    @Option(name: [.customShort("e"), .long], help: "KEY=VALUE, or KEY to take it from here.")
    var env: [String] = []
    @Option(
        help: "A file with a KEY=VALUE or KEY on each line, as docker reads it; may be repeated.")
    var envFile: [String] = []

    /// The variables in the order in which they apply: a later one overrides an earlier one.
    func variables() throws -> [String] {
        let read = try envFile.flatMap {
            try RunCommand.reading("--env-file", $0, Settings.file) ?? []
        }
        let given = try RunCommand.reading("--env", env) { (words) throws(InvalidInput) in
            try Settings.taken(from: words)
        }
        return read + (given ?? [])
    }
}
