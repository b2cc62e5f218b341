import Console
import ControlAPI
import Glibc
import Model
import NIOHTTP1

// These checks parse error text, because versions 0.1.0 and 0.2.0 send no subcode, and no version
// sends a rejected field's name separately.
extension ServerError {
    /// Whether the error means that the node does not know the requested API path.
    var isUnknownPath: Bool {
        subcode == ErrorBody.unknownPath || status == 404 && wasWorded(.unknownPath)
    }

    /// Whether the error means that the task's standard input is absent or closed.
    var isNoInput: Bool { subcode == ErrorBody.noInput || code == .conflict && wasWorded(.noInput) }

    /// Whether the error means that the node does not know the top-level request field `name`.
    func lacksField(_ name: String) -> Bool {
        ReleasedError.unknownRequestField(name).isSaid(by: message)
    }

    /// If an older node rejected a field of a submission, a phrase for what that node cannot do,
    /// such as "use data sets".
    var lackedFeature: String? {
        if ReleasedError.unknownField("delete").isSaid(by: message) { return "apply --delete" }
        if ReleasedError.unknownField("index_argument").isSaid(by: message) {
            return "put a member's index in place of {}"
        }
        if ReleasedError.unknownField("data").isSaid(by: message) { return "use data sets" }
        if ReleasedError.unknownField("sync").isSaid(by: message) {
            return "take edits with --sync"
        }
        if ReleasedError.unknownField("arch").isSaid(by: message) { return "apply --arch" }
        if ReleasedError.unknownField("first").isSaid(by: message) { return "put a task first" }
        if ReleasedError.unknownField("hold").isSaid(by: message) { return "hold a task" }
        if ReleasedError.unknownField("grid").isSaid(by: message) { return "run a grid" }
        if ReleasedError.unknownField("replace_in_words").isSaid(by: message) {
            return "replace {} inside a word"
        }
        let lacksArrays = ["array", "dependencies"].contains { wasWorded(.unknownField($0)) }
        return lacksArrays ? "run arrays or dependencies" : nil
    }

    /// The spec to resubmit after an older node rejected an unknown `local…` field: `spec` without
    /// its most recently introduced `local…` fields, or without `notify`.
    func acceptable(insteadOf spec: SpecView) -> SpecView? {
        var older = spec
        if let events = older.notify.take(),
            ReleasedError.unknownField("notify").isSaid(by: message)
        {
            if events != "none" {
                Output.notice("no message will be sent: the node is too old for that")
            }
            return older
        }
        older = spec
        if older.checkpointOutputs.take() != nil,
            ReleasedError.unknownField("checkpoint_outputs").isSaid(by: message)
        {
            Output.notice(
                "a new attempt will have only the checkpoint folders: the node is too old for --checkpoint-outputs"
            )
            return older
        }
        older = spec
        // Each time the node rejects the spec, drop the fields added by one more release: 0.8.0,
        // then 0.6.0, 0.5.0 and 0.4.0.
        (older.localWatched, older.localArch, older.localPrograms) = (nil, nil, nil)
        if older == spec { (older.localCommit, older.localChanges) = (nil, nil) }
        if older == spec { (older.localFolder, older.localOptions) = (nil, nil) }
        if older == spec {
            (older.localPaths, older.localHome, older.localVariables) = (nil, nil, nil)
        }
        guard older != spec, ReleasedError.unknownLocalField.isSaid(by: message) else { return nil }
        if spec.localWatched != nil, isatty(2) != 0 {
            let line =
                "the node is too old to see what a task looks for in your home, so a file that stays "
                + "here is not named; upgrade the daemon on every node"
            Output.notice(Memo.advice.add([line]).first)
        }
        return older
    }

    private func wasWorded(_ error: ReleasedError) -> Bool {
        subcode == nil && error.isSaid(by: message)
    }
}

extension Connection {
    /// The upgrade advice shown when the node is too old for `action`, a phrase such as "transfer
    /// files".
    package func upgradeAdvice(for action: String) -> String {
        "the node at \(name) runs a version that cannot \(action); upgrade the daemon on every node"
    }

    /// Calls an API route that older nodes lack; on such a node, throws an error saying that the
    /// node is too old for `action`.
    func call<Answer: Decodable>(
        _ method: HTTPMethod, _ path: String, _ body: (any Encodable & Sendable)? = nil,
        timeout: Duration = answerWait, to action: String
    ) async throws -> Answer {
        try await askNewRoute(for: action) { try await call(method, path, body, timeout: timeout) }
    }

    /// Makes a request, and turns an older daemon's unknown-route error into upgrade advice.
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
