import Foundation
import Glibc
import Subprocess
import Synchronization
import SystemPackage
import TestSupport

/// A pseudo-terminal that a test controls, with a program in its foreground.
final class TestTerminal: Sendable {
    private let far: FileDescriptor
    private let shown = Mutex<[UInt8]>([])

    private init(_ far: FileDescriptor) { self.far = far }

    /// Runs a daemon for as long as `body` takes.
    static func runDaemon(
        _ arguments: [String], _ body: (TestTerminal) async throws -> Void
    ) async throws {
        try await run([Program.path("daemon").string] + arguments, body)
    }

    /// Runs a command for as long as `body` takes.
    static func run(_ words: [String], _ body: (TestTerminal) async throws -> Void) async throws {
        var (far, near): (Int32, Int32) = (-1, -1)
        guard openpty(&far, &near, nil, nil, nil) == 0 else { throw Errno(rawValue: errno) }
        defer { for descriptor in [far, near] { close(descriptor) } }
        guard fcntl(far, F_SETFL, O_NONBLOCK) == 0 else { throw Errno(rawValue: errno) }
        let terminal = FileDescriptor(rawValue: near)
        _ = try await Subprocess.run(
            .path("/usr/bin/setsid"),
            arguments: Arguments(["--ctty"] + words),
            input: .fileDescriptor(terminal, closeAfterSpawningProcess: false),
            output: .fileDescriptor(terminal, closeAfterSpawningProcess: false),
            error: .fileDescriptor(terminal, closeAfterSpawningProcess: false)
        ) { [far] execution in
            defer { kill(execution.processIdentifier.value, SIGKILL) }
            try await body(TestTerminal(FileDescriptor(rawValue: far)))
        }
    }

    var screen: String {
        shown.withLock { shown in
            var part = [UInt8](repeating: 0, count: 4_096)
            while case let count = read(far.rawValue, &part, part.count), count > 0 {
                shown += part[..<count]
            }
            return String(decoding: shown, as: UTF8.self)
        }
    }

    /// Waits for a complete line that contains `words`, and returns it from `words` on.
    func line(from words: String) async throws -> String {
        var rest: Substring = ""
        try await eventually("the terminal shows \(words)") {
            let screen = screen
            rest = screen.firstRange(of: words).map { screen[$0.lowerBound...] } ?? ""
            return rest.contains(where: \.isNewline)
        }
        return String(rest.prefix { !$0.isNewline })
    }

    func type(_ text: String) throws { try far.writeAll(text.utf8) }
}
