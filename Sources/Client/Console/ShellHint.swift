/// Advice for a command that was not found because it is written for a shell.
package enum ShellHint {
    /// Shell builtins and keywords that are not programs.
    private static let builtins: Set<String> = [
        ".", "alias", "cd", "command", "eval", "exec", "exit", "export", "for", "if", "read", "set",
        "source", "trap", "type", "ulimit", "umask", "unset", "until", "while",
    ]

    /// Suggests `sh -c` for a command that was not found; `nil` if it uses no shell syntax.
    package static func text(for command: [String], invocation: String) -> String? {
        guard let program = command.first,
            builtins.contains(program) || program.utf8.contains(where: isShellSyntax)
        else { return nil }
        let script = ([program] + command.dropFirst().map(Shell.quoted)).joined(separator: " ")
        return "commands run without a shell; for shell syntax use: "
            + "\(invocation) sh -c \(Shell.quoted(script))"
    }

    private static func isShellSyntax(_ byte: UInt8) -> Bool {
        " \t\n|&;<>()$`*?=~".utf8.contains(byte)
    }
}
