import ArgumentParser
import Console

/// `client completion`: prints a shell's completion script for `client` and its alias `magpie`.
struct CompletionCommand: ParsableCommand {
    enum Kind: String, ExpressibleByArgument, CaseIterable { case bash, zsh, fish }

    static let configuration = CommandConfiguration(
        commandName: "completion", abstract: "Print the script that completes commands in a shell.",
        discussion: """
            Add one of these lines to your shell's start-up file; in zsh, after compinit.

            Examples:
              eval "$(client completion bash)"
              eval "$(client completion zsh)"
              client completion fish | source
            """)

    @Argument(help: "The shell.") var shell: Kind

    func run() {
        let script =
            switch shell {
            case .bash:
                ClientCommand.completionScript(for: .bash).replacing(
                    "-F _client client", with: "-o default -F _client client magpie")
            case .zsh:
                ClientCommand.completionScript(for: .zsh).replacing(
                    "#compdef client", with: "#compdef client magpie"
                )
                .replacing("compdef _client client", with: "compdef _client client magpie")
            case .fish:
                ClientCommand.completionScript(for: .fish) + "\ncomplete -c magpie -w client"
            }
        try? Output.deliver("\(script)\n".utf8, to: 1)
    }
}
