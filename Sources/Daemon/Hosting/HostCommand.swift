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
        /// Becomes the node's daemon; this is what its service runs.
        case serve
        /// Deletes data; a process of its own, since it may have to enter a user namespace.
        case erase
    }

    @Argument(help: .private) var role: Role
    /// For `agent`, what `HostLogin` holds, and perhaps `no-doctor`; for `erase`, the directory and the
    /// paths to spare.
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
        // A change that has begun is finished or rolled back, whatever becomes of the connection.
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

/// How ssh has reached this host.
struct HostLogin {
    /// The user before any sudo.
    let user: String
    /// This host's address.
    let address: String
}
