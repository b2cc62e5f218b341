import Foundation
import Glibc
import OperatingSystem

/// The `SSH_ASKPASS` helper that kills ssh if it prompts for a password when nobody can answer.
///
/// `BatchMode` is not enough, since a jump host's ssh inherits only environment variables. If left
/// unanswered, ssh sends an empty password three times, and hosts ban users after repeated
/// failures.
package enum Askpass {
    /// The prefix with which an unanswerable prompt is written to ssh's standard error.
    static let mark = "ssh could not ask:"

    /// The variable with the user's own askpass program; empty for none.
    private static let programVariable = "MAGPIE_SSH_ASKPASS"
    /// The variable with the PID of the ssh that the client started.
    private static let processVariable = "MAGPIE_SSH_PROCESS"
    /// Prefixes of ssh's prompts to unlock a key; without an answer, ssh tries its next key.
    private static let keyQuestions = ["Enter passphrase for ", "Enter PIN for "]
    private static let usualPrograms = ["/usr/bin/ssh-askpass", "/usr/libexec/openssh/ssh-askpass"]

    /// The askpass program that ssh would use by itself.
    ///
    /// Source: ssh(1), "Environment".
    static var usersProgram: String? {
        let variables = ProcessInfo.processInfo.environment
        let need = variables["SSH_ASKPASS_REQUIRE"]?.lowercased()
        let hasDisplay = ["DISPLAY", "WAYLAND_DISPLAY"].contains { variables[$0]?.isEmpty == false }
        guard need == "force" || hasDisplay && need != "never" else { return nil }
        return variables["SSH_ASKPASS"] ?? usualPrograms.first(where: Files.isExecutable)
    }

    /// Sets the client as ssh's `SSH_ASKPASS` helper; with `passesOn`, the client forwards prompts
    /// to the user's own helper.
    static func install(in ssh: inout Invocation, passesOn: Bool) {
        var variables = ProcessInfo.processInfo.environment
        // Use the /proc link if an upgrade has deleted this executable.
        let (link, path) = ("/proc/\(getpid())/exe", Files.realPath("/proc/self/exe"))
        variables["SSH_ASKPASS"] = path.hasPrefix("/proc/") ? link : path
        variables["SSH_ASKPASS_REQUIRE"] = "force"
        variables[programVariable] = (passesOn ? usersProgram : nil) ?? ""
        variables[processVariable] = nil
        ssh.environment = variables.map { Array("\($0.key)=\($0.value)".utf8) }
        ssh.processIDVariable = processVariable
    }

    /// Handles an ssh prompt, and returns the exit code; `nil` if not run as askpass.
    package static func run(_ words: [String]) -> Int32? {
        guard words.count == 2, getenv(programVariable) != nil else { return nil }
        let (variables, asker) = (ProcessInfo.processInfo.environment, getppid())
        guard words[0] == variables["SSH_ASKPASS"] else { return nil }
        if let program = variables[programVariable], !program.isEmpty {
            var own = Invocation(searching: [program, words[1]])
            (own.output, own.errors, own.parentDeathSignal) = (.output, .errors, SIGTERM)
            if (try? own.start())?.wait().code == 0 { return 0 }
        }
        let question = words[1].prefix { !$0.isNewline }
        guard !keyQuestions.contains(where: question.hasPrefix) else { return 1 }
        // `SSH_ASKPASS_PROMPT=none` marks a notice that needs no answer: "Confirm user presence".
        let isNotice = variables["SSH_ASKPASS_PROMPT"] == "none"
        // Write to the stderr of the ssh that the client started, since the stderr of a
        // `ProxyCommand` may be discarded.
        let errors = variables[processVariable].flatMap {
            Descriptor(path: "/proc/\($0)/fd/2", O_WRONLY | O_APPEND | O_NONBLOCK)
        }
        _ = (errors ?? .errors).write("\(isNotice ? "" : "\(mark) ")\(question)\n".utf8)
        guard !isNotice else { return 0 }
        // Kill ssh, unless its pipe is closed, which means that it has exited.
        if Descriptor.ready(reading: [.output], until: .now).isEmpty { kill(asker, SIGKILL) }
        return 1
    }
}
