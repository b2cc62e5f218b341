import APIClient
import Console
import ControlAPI

/// An ssh connection to a host's `sh`, and to the agent (`daemon host agent`) that it starts.
struct HostShell {
    /// A command's status and output, including its standard error.
    struct Outcome {
        let succeeded: Bool
        let lines: [String]

        /// Returns the command's output lines; if it failed, throws "cannot `action`".
        @discardableResult
        func required(to action: String) throws -> [String] {
            guard !succeeded else { return lines }
            throw ClientFailure("cannot \(action): \(lines.first ?? "it has said nothing")")
        }
    }

    private let host: SSHHost
    private let ssh: ChildProcess

    /// ssh options that detect an unreachable host within a minute.
    private static let options = [
        "ConnectTimeout=20", "ServerAliveInterval=20", "ControlMaster=no",
    ]
    private static let loginTimeMax: Duration = .seconds(60)
    private static let linesMax = 1_000

    /// Logs in; `settings` override the default ssh options.
    ///
    /// - Throws: `SSHRefusal` if the login failed, but might succeed if ssh could prompt the user.
    init(_ host: SSHHost, _ prompts: SSHPrompts, settings: [String]) throws {
        self.host = host
        ssh = try ChildProcess(
            prompts.ssh(
                to: host, running: "exec \(HostScript.shell)", settings: settings + Self.options))
        do {
            // Run a no-op, to skip the output of the login's start-up files.
            try begin(":")
            _ =
                try prompts == .allowed
                ? outcome(awaiting: nil) : outcome(awaiting: "the login", within: Self.loginTimeMax)
        } catch {
            throw SSHRefusal(said: ssh.said) ?? error
        }
    }

    /// Runs a script; if it is slow, the user sees "waiting for" and `subject`.
    func run(_ script: String, input: [UInt8] = [], awaiting subject: String = "its shell") throws
        -> Outcome
    {
        try begin("{ \(script); } 2>&1")
        try ssh.send(bytes: input)
        return try outcome(awaiting: subject)
    }

    /// Replaces the shell with root's.
    func becomeRoot(password: String?) throws {
        try ssh.send("\(HostScript.tag) \(HostScript.becomeRoot(hasPassword: password != nil))")
        if let password { try ssh.send(password) }
        // Send nothing more until then: sudo-rs 0.2.5 swallows what follows the password.
        _ = try outcome(awaiting: "sudo")
    }

    /// Sends a command without waiting for it to end.
    func begin(_ script: String) throws {
        let line = script.replacing("\n", with: " ")
        try ssh.send("\(HostScript.tag) \(line); printf '\\n\(HostScript.end)%s\\n' $?")
    }

    func ask(_ request: HostRequest) throws -> HostReply {
        try ssh.send(HostLine.encode(request))
        var notice: WaitNotice? = WaitNotice(for: request.subject)
        while true {
            let line = try line(&notice)
            if let step: String = HostLine.decode(line) { notice = WaitNotice(for: step) }
            if let reply: HostReply = HostLine.decode(line) { return reply }
            // The remote agent died. Exit the shell, so that the next read throws an error that
            // includes the agent's stderr.
            if line.hasPrefix(HostScript.end) { try ssh.send("\(HostScript.tag) exit") }
        }
    }

    func endAgent() throws {
        try ssh.send("")
        _ = try outcome(awaiting: "its agent to end")
    }

    /// Reads the next line, and prints wait notices meanwhile.
    private func line(_ notice: inout WaitNotice?, within time: Duration = ChildProcess.silenceMax)
        throws -> String
    {
        let deadline = ContinuousClock.now + time
        while true {
            if let line = try ssh.line(until: min(deadline, notice?.due ?? deadline)) {
                return line
            }
            guard .now < deadline else {
                throw ssh.abandon(after: time, waitingFor: notice?.subject)
            }
            if let text = notice?.line() { Output.error("\(host): \(text)") }
        }
    }

    /// Waits for the remote command to finish, printing "waiting for `subject`" notices.
    ///
    /// Pass `nil` to suppress the notices while ssh may be prompting the user.
    private func outcome(awaiting subject: String?, within time: Duration = ChildProcess.silenceMax)
        throws -> Outcome
    {
        var (lines, notice) = ([String](), subject.map { WaitNotice(for: $0) })
        while true {
            let line = try line(&notice, within: time)
            if line.hasPrefix(HostScript.end) {
                return Outcome(succeeded: line == HostScript.end + "0", lines: lines)
            }
            if !line.isEmpty, lines.count < Self.linesMax { lines.append(line) }
        }
    }
}

extension HostRequest {
    /// Describes this request in "waiting for …" notices, until the host reports its progress.
    fileprivate var subject: String {
        switch self {
        case .lock: "another 'client cluster' to end there"
        case .inspect, .observe: "the checks of the host and its daemon"
        case .start: "the node to start and become healthy"
        case .stop(leaves: true, _): "the node to hand over its files and votes, and to stop"
        case .stop, .halt: "the node to stop"
        case .delete: "its data to be deleted"
        case .dial: "connections to the other hosts"
        case .check, .invite, .revokeInvitation, .evictPredecessors, .stopWork, .listWork:
            "its daemon"
        case .admit, .dismiss: "its list of users"
        }
    }
}
