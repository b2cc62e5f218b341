import Foundation

/// One command of a manual page's `console` block, and the standard output shown for it.
struct ConsoleStep {
    var command: String
    var output: [String] = []

    static func all(in page: String) -> [ConsoleStep] {
        var steps: [ConsoleStep] = []
        var isInBlock = false
        for line in page.components(separatedBy: "\n") {
            if line.hasPrefix("```") {
                isInBlock = line == "```console"
            } else if isInBlock, line.hasPrefix("$ ") {
                steps.append(ConsoleStep(command: String(line.dropFirst(2))))
            } else if isInBlock, let last = steps.indices.last {
                if steps[last].command.hasSuffix("\\") {
                    steps[last].command += "\n" + line
                } else {
                    steps[last].output.append(line)
                }
            }
        }
        return steps
    }

    /// Whether the command is read-only, and so can be repeated until it shows the expected state.
    var onlyReads: Bool {
        ["grep ", "client nodes", "client list", "client logs", "client why"]
            .contains(where: command.hasPrefix)
    }

    /// The expected output as a POSIX regular expression.
    ///
    /// `…` matches any text within a line, columns may have any width, and "leader" and "voter" are
    /// interchangeable.
    var pattern: String {
        let lines = output.map { line in
            line.replacing(/[\\.\[(){}*+?|^$]/) { "\\\($0.output)" }
                .replacing(/\ *…\ */, with: "[^\n]*")
                .replacing(/\ +/, with: " +")
                .replacing(/leader|voter/, with: "(leader|voter)")
        }
        return "^\(lines.joined(separator: "\n"))$"
    }
}
