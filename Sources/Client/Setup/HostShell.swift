import APIClient
import Console
import ControlAPI

/// One ssh connection to a host's `sh`, and to the agent that this starts.
struct HostShell {
    /// What a command has left, with its errors among its lines.
    struct Outcome {
        let succeeded: Bool
        let lines: [String]

        /// Returns the lines of a command that had to succeed.
        @discardableResult
        func required(to action: String) throws -> [String] {
            guard !succeeded else { return lines }
            throw ClientFailure("cannot \(action): \(lines.first ?? "it has said nothing")")
        }
    }

    private let ssh: ChildProcess

    private static let end = "magpie-end:"
    /// A host that is off, or goes off, costs at most a minute.
    private static let options = [
        "ConnectTimeout=20", "ServerAliveInterval=20", "ControlMaster=no",
    ]
    private static let loginTimeMax: Duration = .seconds(60)
    private static let linesMax = 1_000

    /// Logs in; with `asks`, ssh may ask about a new host key, or for a password.
    init(_ host: SSHHost, asks: Bool) throws {
        let options = (Self.options + (asks ? [] : ["BatchMode=yes"])).flatMap { ["-o", $0] }
        ssh = try ChildProcess(
            host.arguments(running: "exec \(HostScript.shell)", options: options))
        // Also skips what the login's start-up files print.
        try begin(":")
        _ = try outcome(within: asks ? ChildProcess.silenceMax : Self.loginTimeMax)
    }

    func run(_ script: String, input: [UInt8] = []) throws -> Outcome {
        try begin("{ \(script); } 2>&1")
        try ssh.send(bytes: input)
        return try outcome()
    }

    /// Replaces the shell with root's.
    func becomeRoot(password: String?) throws {
        try ssh.send("\(HostScript.tag) \(HostScript.becomeRoot(hasPassword: password != nil))")
        if let password { try ssh.send(password) }
    }

    /// Starts a command that goes on to read requests.
    func begin(_ script: String) throws {
        let line = script.replacing("\n", with: " ")
        try ssh.send("\(HostScript.tag) \(line); printf '\\n\(Self.end)%s\\n' $?")
    }

    func ask(_ request: HostRequest) throws -> HostReply {
        try ssh.send(HostLine.encode(request))
        while true {
            let line = try ssh.line()
            if let reply: HostReply = HostLine.decode(line) { return reply }
            // The agent has died. The shell follows it, and the next read throws their last words.
            if line.hasPrefix(Self.end) { try ssh.send("\(HostScript.tag) exit") }
        }
    }

    func endAgent() throws {
        try ssh.send("")
        _ = try outcome()
    }

    private func outcome(within time: Duration = ChildProcess.silenceMax) throws -> Outcome {
        var lines: [String] = []
        while true {
            let line = try ssh.line(within: time)
            if line.hasPrefix(Self.end) {
                return Outcome(succeeded: line == Self.end + "0", lines: lines)
            }
            if !line.isEmpty, lines.count < Self.linesMax { lines.append(line) }
        }
    }
}
