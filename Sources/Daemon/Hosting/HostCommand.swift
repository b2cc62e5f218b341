import ArgumentParser
import ControlAPI
import Foundation
import NodeIO

/// `daemon host`: the part of `client cluster` that runs on a host (decision 99).
struct HostCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "host", abstract: "Act for 'client cluster' on this machine.",
        shouldDisplay: false)

    enum Role: String, ExpressibleByArgument {
        /// Answers the requests on standard input, up to an empty line.
        case agent
        /// Replaces this process with the node's daemon; run by the service manager.
        case serve
        /// Deletes the node's data, in a separate process that may enter a user namespace.
        case erase
    }

    @Argument(help: .private) var role: Role
    /// The operands of `daemon host`: for `agent`, the user, the address and an optional
    /// `no-doctor`; for `erase`, the directory and the paths to keep.
    @Argument(help: .private) var words: [String] = []

    func run() async throws {
        umask(0o022)
        switch role {
        case .agent: try await answerRequests()
        case .serve: try NodeLaunch(layout: HostLayout()).becomeDaemon()
        case .erase:
            guard let directory = words.first else { throw ValidationError("name a directory") }
            try DataEraser(directory: directory, spared: Array(words.dropFirst())).eraseAsOwner()
        }
    }

    private func answerRequests() async throws {
        // Finish or roll back a started change even if the ssh connection drops.
        signal(SIGHUP, SIG_IGN)
        _ = StoredOptions.clearEnvironment()
        var agent = HostAgent(
            layout: HostLayout(),
            login: HostLogin(user: words.first ?? "", address: words.dropFirst().first ?? ""),
            checksFitness: words.dropFirst(2).first != "no-doctor")
        while let line = readLine(), !line.isEmpty {
            guard let request: HostRequest = HostLine.decode(line) else {
                throw StartFailure("this build does not know the request; run 'client cluster up'")
            }
            print(try HostLine.encode(await agent.answer(request)))
            try StandardOutput.flush()
        }
    }
}

/// The user and address with which ssh logged in to this host.
struct HostLogin {
    /// The user who logged in by ssh, before any sudo.
    let user: String
    /// This host's address.
    let address: String
}
