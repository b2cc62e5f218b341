import Model

/// Advice for a command that was not found because it is written for a shell.
enum ShellHint {
    /// Shell commands that exist as no program.
    private static let builtins: Set<String> = [
        ".", "alias", "cd", "command", "eval", "exec", "exit", "export", "for", "if", "read", "set",
        "source", "trap", "type", "ulimit", "umask", "unset", "until", "while",
    ]

    /// The hint; `nil` for any other failure.
    ///
    /// - Parameters:
    ///   - command: The program and its arguments.
    ///   - exitCode: How it ended.
    ///   - reason: Why it could not be started; a program that exits with 127 has no such reason.
    ///   - invocation: What stands before the command, such as `client run`.
    /// - Returns: A line for standard error.
    static func text(
        for command: [String], exitCode: Int32?, reason: String, invocation: String
    ) -> String? {
        guard exitCode == 127, ReleasedError.programMissing.isSaid(by: reason),
            let program = command.first,
            builtins.contains(program) || program.utf8.contains(where: isShellSyntax)
        else { return nil }
        let script = ([program] + command.dropFirst().map(RunLine.quoted)).joined(separator: " ")
        return "client: commands run without a shell; for shell syntax use: "
            + "\(invocation) sh -c \(RunLine.quoted(script))"
    }

    private static func isShellSyntax(_ byte: UInt8) -> Bool {
        " \t\n|&;<>()$`*?=~".utf8.contains(byte)
    }
}
