import ArgumentParser
import Foundation
import SimulationHarness

/// `simulate validate`: checks the simulator against published results.
struct ValidateCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "validate",
        abstract: "Check the simulator against published results on queues, gossip and SWIM.",
        discussion: """
            Prints each published value beside the measured value and its confidence interval. \
            Exits with 1 if a published value is outside the interval, or the interval is too wide. \
            Seeds are fixed, so the same version prints the same table.

            Example: simulate validate --only erlang,claims
            """)

    @Option(
        help: ArgumentHelp(
            "Size of the runs: small takes seconds, full takes minutes.", valueName: "scale"))
    var scale = ValidationScale.small

    @Option(
        help: ArgumentHelp(
            "Run only these cases, separated by commas: \(ValidateCommand.names).",
            valueName: "list"))
    var only: String?

    @Option(
        name: .customLong("json"),
        help: ArgumentHelp(
            "Write the results to this file as JSON. Use - for standard output.", valueName: "file")
    )
    var path: String?

    @Option(
        help: ArgumentHelp(
            "Inject an error into a model to test that validation catches it.", valueName: "name"))
    var mutation: ModelMutation?

    private static let names = Validation.cases.map(\.name).joined(separator: ", ")

    func validate() throws {
        _ = try cases()
        guard let path, path != "-" else { return }
        let folder = URL(fileURLWithPath: path).deletingLastPathComponent().path
        guard FileManager.default.isWritableFile(atPath: folder) else {
            throw ValidationError("--json: directory \(folder) is missing or not writable")
        }
    }

    func run() async throws {
        let chosen = try cases()
        let scale = scale
        let mutation = mutation
        var parts: [ValidationReport.Part] = []
        await Crew.perform(
            chosen, { ValidationReport.Part($0, rows: $0.run(scale, mutation)) }
        ) { parts.append($0) }
        let order = chosen.map(\.name)
        parts.sort {
            (order.firstIndex(of: $0.name) ?? 0) < (order.firstIndex(of: $1.name) ?? 0)
        }
        let report = ValidationReport(scale: scale, parts: parts)
        if path == "-" {
            print(report.json, terminator: "")
        } else {
            print(report.text)
            if let path { try Data(report.json.utf8).write(to: URL(fileURLWithPath: path)) }
        }
        if !report.misses.isEmpty { throw ExitCode.failure }
    }

    private func cases() throws -> [ValidationCase] {
        guard let only else { return Validation.cases }
        return try only.split(separator: ",", omittingEmptySubsequences: false).map { word in
            guard let known = Validation.cases.first(where: { $0.name == word }) else {
                throw ValidationError(
                    "--only: unknown case '\(word)'; use any of \(ValidateCommand.names)")
            }
            return known
        }
    }
}

extension ValidationScale: ExpressibleByArgument {}
extension ModelMutation: ExpressibleByArgument {}
