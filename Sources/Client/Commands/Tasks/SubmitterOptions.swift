import APIClient
import ArgumentParser
import ControlAPI

/// Options that select the tasks of one submitter.
struct SubmitterOptions: ParsableArguments {
    @Flag(help: "Select only tasks that you submitted.") var mine = false
    @Option(
        help: ArgumentHelp(
            "Select only tasks of this submitter: a Unix user or an API token's name.",
            valueName: "name"))
    var submitter: String?

    var isGiven: Bool { mine || submitter != nil }

    /// The options as they were typed.
    var words: [String] { mine ? ["--mine"] : submitter.map { ["--submitter \($0)"] } ?? [] }

    func validate() throws {
        if mine, submitter != nil {
            throw ValidationError("Specify either --mine or --submitter, not both.")
        }
        if submitter?.isEmpty == true { throw ValidationError("--submitter needs a name.") }
    }

    /// The selected submitter; `nil` if the options select none.
    func name(on connection: Connection) async throws -> String? {
        mine ? try await connection.access().name : submitter
    }
}
