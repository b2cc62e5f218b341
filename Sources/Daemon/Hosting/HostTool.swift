import OperatingSystem
import Foundation
import NodeIO

/// Runs the host's own programs, such as `systemctl`.
enum HostTool {
    /// A fixed PATH, the same whether ssh, sudo, cron or systemd started the daemon.
    private static let folders = Programs.usualPath.split(separator: ":")

    static func find(_ name: String) -> String? {
        name.hasPrefix("/")
            ? name : folders.map { "\($0)/\(name)" }.first { access($0, X_OK) == 0 }
    }

    /// Runs a program to its end, whatever its exit code.
    static func attempt(_ words: [String]) throws -> ProgramResult {
        guard let path = find(words[0]) else { throw StartFailure("\(words[0]) is missing") }
        var environment = ProcessInfo.processInfo.environment
        (environment["PATH"], environment["LC_ALL"]) = (Programs.usualPath, "C")
        if geteuid() != 0 { environment["XDG_RUNTIME_DIR"] = "/run/user/\(geteuid())" }
        do {
            return try ProgramResult(running: [path] + words.dropFirst(), environment: environment)
        } catch {
            throw StartFailure("could not run \(path): \(error.cause)")
        }
    }

    /// The output of a program that must succeed.
    @discardableResult
    static func run(_ words: [String]) throws -> String {
        let program = try attempt(words)
        guard program.code == 0 else {
            throw StartFailure(
                "'\(words.joined(separator: " "))' failed: \(program.errors.joined(separator: " "))"
            )
        }
        return String(decoding: program.output, as: UTF8.self)
            .trimmingCharacters(in: .whitespacesAndNewlines)
    }

    @discardableResult
    static func succeeds(_ words: [String]) -> Bool { (try? run(words)) != nil }
}
