import Foundation
import Glibc
import OperatingSystem

/// This program as `SSH_ASKPASS`: it ends an ssh that wants a password which nobody can give.
///
/// `BatchMode` does not reach a jump host's ssh, but variables do. An ssh that gets no answer sends an
/// empty password three times, and hosts ban users who fail often.
package enum Askpass {
    /// Precedes the question on ssh's standard error.
    static let mark = "ssh could not ask:"

    /// Holds the user's own program, or nothing.
    private static let programVariable = "MAGPIE_SSH_ASKPASS"
    /// Holds the ID of the ssh that the client has started.
    private static let processVariable = "MAGPIE_SSH_PROCESS"
    /// How questions about a key begin; without an answer, ssh just tries its next key.
    private static let keyQuestions = ["Enter passphrase for ", "Enter PIN for "]
    private static let usualPrograms = ["/usr/bin/ssh-askpass", "/usr/libexec/openssh/ssh-askpass"]

    /// The program that ssh itself would ask through.
    ///
    /// Source: ssh(1), "Environment".
    static var usersProgram: String? {
        let variables = ProcessInfo.processInfo.environment
        let need = variables["SSH_ASKPASS_REQUIRE"]?.lowercased()
        let hasDisplay = ["DISPLAY", "WAYLAND_DISPLAY"].contains { variables[$0]?.isEmpty == false }
        guard need == "force" || hasDisplay && need != "never" else { return nil }
        return variables["SSH_ASKPASS"] ?? usualPrograms.first(where: Files.isExecutable)
    }

    /// Has all questions of an ssh come here; with `passesOn`, they go on to the user's program.
    static func install(in ssh: inout Invocation, passesOn: Bool) {
        var variables = ProcessInfo.processInfo.environment
        // An upgrade may have deleted the program.
        let (link, path) = ("/proc/\(getpid())/exe", Files.realPath("/proc/self/exe"))
        variables["SSH_ASKPASS"] = path.hasPrefix("/proc/") ? link : path
        variables["SSH_ASKPASS_REQUIRE"] = "force"
        variables[programVariable] = (passesOn ? usersProgram : nil) ?? ""
        variables[processVariable] = nil
        ssh.environment = variables.map { Array("\($0.key)=\($0.value)".utf8) }
        ssh.processIDVariable = processVariable
    }

    /// Deals with ssh's question, and returns the exit code; `nil` unless ssh has called it for that.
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
        // With this hint, ssh only wants something shown, such as "Confirm user presence".
        let isNotice = variables["SSH_ASKPASS_PROMPT"] == "none"
        // A `ProxyCommand` may discard its own errors.
        let errors = variables[processVariable].flatMap {
            Descriptor(path: "/proc/\($0)/fd/2", O_WRONLY | O_APPEND | O_NONBLOCK)
        }
        _ = (errors ?? .errors).write("\(isNotice ? "" : "\(mark) ")\(question)\n".utf8)
        guard !isNotice else { return 0 }
        // If nobody reads the answer, ssh has ended, and the parent may be another process.
        if Descriptor.ready(reading: [.output], until: .now).isEmpty { kill(asker, SIGKILL) }
        return 1
    }
}
