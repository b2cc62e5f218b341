import Console
package import ControlAPI
import Glibc
import Secrets

/// Reads environment variables from `--env` and `--env-file`.
package enum EnvironmentVariables {
    /// Keeps each `KEY=VALUE`, and completes each `KEY` with its local value, if any.
    ///
    /// `own` looks up local values.
    ///
    /// - Throws: `InvalidInput` if a local value is not UTF-8.
    package static func taken(
        from words: [String], own: (String) -> [UInt8]? = EnvironmentVariables.own
    ) throws(InvalidInput) -> [String] {
        var settings: [String] = []
        for word in words {
            if word.keyAndValue != nil {
                settings.append(word)
            } else if let value = own(word) {
                guard let text = String(validating: value, as: UTF8.self) else {
                    throw InvalidInput(
                        field: "environment",
                        "the local value of \(word) \(UTF8Input.refusal)")
                }
                settings.append("\(word)=\(text)")
            }
        }
        return settings
    }

    /// The settings in an `--env-file`.
    ///
    /// - Throws: `InvalidInput` that names the file, and the line that is wrong.
    package static func file(_ path: String) throws(InvalidInput) -> [String] {
        let file: TextFile
        do {
            file = try TextFile(path: path)
        } catch {
            throw InvalidInput("the file \(path) \(error)")
        }
        return try EnvironmentFile(file, at: path, own: own).settings
    }

    /// The raw bytes of one of this process's environment variables.
    package static func own(_ name: String) -> [UInt8]? {
        getenv(name).map { UTF8Input.bytes(of: $0) }
    }
}

extension ExecRequest {
    /// The validated request, with the terminal's size and local variable values filled in.
    package func completed(hasTerminal: Bool) throws -> ExecRequest {
        var request = self
        if hasTerminal {
            request.terminal = Terminal.sizeHere ?? TerminalView(rows: 24, columns: 80)
        }
        do {
            // If a variable is set several times, the last value wins.
            let words = (hasTerminal ? ["TERM"] : []) + (environment ?? [])
            request.environment = try EnvironmentVariables.taken(from: words).nonEmpty
            _ = try request.program()
        } catch {
            let subject = error.field.map(RunRequest.option) ?? "the command"
            throw ClientFailure("exec: \(subject): \(error.cause)", code: 125)
        }
        return request
    }
}
