import Console

/// Decides how long a command that follows a task keeps retrying an unreachable node.
struct NodeAbsence {
    private var outage = Outage()
    private var isTold = false

    /// Records that the node was reachable until now.
    mutating func noteSign() { outage.end() }

    /// Records that the node has sent data, so that its next outage is reported again.
    mutating func noteReturn() { self = NodeAbsence() }

    /// Reports an outage that is longer than a node restart; throws once it is time to give up.
    mutating func check(_ connection: Connection, task: String, after error: (any Error)? = nil)
        throws(ClientFailure)
    {
        let absence = outage.noteFailure()
        let loss = "lost the connection to the node at \(connection.name); the task continues"
        guard absence < connection.patience else {
            if let failure = error as? Unreachable { Output.notice(failure.message) }
            throw ClientFailure("\(loss); see: client wait \(task)", code: 125)
        }
        guard absence > Outage.silentMax, !isTold else { return }
        isTold = true
        Output.notice("\(loss); reconnecting")
    }

    /// Retries `request` until it returns a value, across disconnects and node restarts.
    ///
    /// `request` is passed a callback, which it calls whenever the node sends data.
    static func outlasting<Value>(
        _ connection: Connection, task: String, _ request: (() -> Void) async throws -> Value?
    ) async throws -> Value {
        var absence = NodeAbsence()
        while true {
            var hasAnswered = false
            var failure: (any Error)?
            do {
                if let value = try await request({ hasAnswered = true }) { return value }
            } catch let error where error.isPassing { failure = error }
            if hasAnswered { absence.noteReturn() }
            try absence.check(connection, task: task, after: failure)
            try await Task.sleep(for: .milliseconds(200))
        }
    }
}
