import ControlAPI
import Model

/// The node refused.
///
/// Versions 0.1.0 and 0.2.0 send no subcode, and none names a field. `ReleasedError` reads their messages instead.
struct ServerError: Error {
    var status: Int
    var code: String
    var message: String
    var subcode: String?

    /// Whether the node has no such route.
    var isUnknownPath: Bool {
        subcode == ErrorBody.unknownPath || status == 404 && wasWorded(.unknownPath)
    }

    /// Whether the task takes no input, or takes none any more.
    var isNoInput: Bool {
        subcode == ErrorBody.noInput || code == "conflict" && wasWorded(.noInput)
    }

    /// Whether the node knows no arrays or dependencies, and so refuses their fields.
    var lacksArrays: Bool {
        wasWorded(.unknownField("array")) || wasWorded(.unknownField("dependencies"))
    }

    /// Whether the node refuses the field of `--delete`, which is new in 0.4.0.
    var lacksDelete: Bool { ReleasedError.unknownField("delete").isSaid(by: message) }

    /// The same for the field that has `{}` become a member's index.
    var lacksIndexArgument: Bool {
        ReleasedError.unknownField("index_argument").isSaid(by: message)
    }

    /// The same for those that describe the submitter's folder and shell.
    var lacksLocalFields: Bool { ReleasedError.unknownLocalField.isSaid(by: message) }

    private func wasWorded(_ error: ReleasedError) -> Bool {
        subcode == nil && error.isSaid(by: message)
    }
}

extension Connection {
    /// What to say when the node is too old to do something, such as `transfer files`.
    func upgradeAdvice(for action: String) -> String {
        "the node at \(name) runs a version that cannot \(action); upgrade the daemon on every node"
    }

    /// Makes a request that an older daemon does not know, and then says to upgrade it.
    func askNewRoute<Answer>(for action: String, _ ask: () async throws -> Answer) async throws
        -> Answer
    {
        do {
            return try await ask()
        } catch let error as ServerError where error.isUnknownPath {
            throw ClientFailure(upgradeAdvice(for: action))
        }
    }
}

extension SpecView {
    /// Whether it has a field of `ServerError.lacksLocalFields`; a task also runs without them.
    var hasLocalFields: Bool { localPaths != nil || localHome != nil || localVariables != nil }

    mutating func dropLocalFields() { (localPaths, localHome, localVariables) = (nil, nil, nil) }
}

extension TaskView {
    /// Why it ended, where code acts on that; no released API has a key for it.
    var cause: OutcomeReason.Cause? { OutcomeReason.Cause(text: reason) }
}
