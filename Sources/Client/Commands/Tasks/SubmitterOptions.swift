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
    ///
    /// - Throws: `InvalidInput` if the node is too old for submitters, and would ignore the filter.
    func name(on connection: Connection) async throws -> String? {
        guard isGiven else { return nil }
        var caller: String?
        do {
            caller = try await connection.access().name
        } catch let error as ServerError where error.status == 404 {}
        guard let caller else {
            throw InvalidInput(connection.upgradeAdvice(for: "select tasks by submitter"))
        }
        return submitter ?? caller
    }
}
