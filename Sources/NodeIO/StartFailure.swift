/// Why a node does not start: subject, operation, cause and remedy.
package struct StartFailure: Error {
    /// The full error message.
    package var message: String
    /// Whether the cause is a corrupt file.
    var isDamage = false

    /// Makes a failure.
    package init(_ message: String) {
        self.message = message
    }
}
