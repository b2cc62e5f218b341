import Foundation
import Glibc
import Subprocess
import SystemPackage
import TestSupport

struct ProgramResult: Sendable {
    let code: Int32
    let output: String
    let errors: String
}

/// Runs the programs of this package, and others, for tests.
enum Program {
    /// The build folder, which holds both the executables and the tests.
    static let folder = URL(fileURLWithPath: "/proc/self/exe").resolvingSymlinksInPath()
        .deletingLastPathComponent()

    static func path(_ name: String) -> FilePath {
        FilePath(folder.appendingPathComponent(name).path)
    }

    /// The longest output that a test reads, in bytes.
    static let outputSizeBytesMax = 8 << 20

    /// Runs a program of this package to its end as an unprivileged user.
    static func run(
        _ name: String, _ arguments: [String], as user: TestUser?,
        environment: [String: String] = [:]
    ) async throws -> ProgramResult {
        let words = (user?.entrance ?? []) + [path(name).string] + arguments
        return try await run(words[0], Array(words.dropFirst()), environment: environment)
    }

    /// Runs a program to its end.
    static func run(
        _ name: String, _ arguments: [String], environment: [String: String] = [:]
    ) async throws -> ProgramResult {
        let overrides = Dictionary(
            uniqueKeysWithValues: environment.map { (Environment.Key(stringLiteral: $0), $1) })
        let result = try await Subprocess.run(
            name.hasPrefix("/") ? .path(FilePath(name)) : .path(path(name)),
            arguments: Arguments(arguments),
            environment: .inherit.updating(overrides.mapValues { Optional($0) }),
            output: .string(limit: outputSizeBytesMax), error: .string(limit: outputSizeBytesMax))
        SuiteTimes.countEndedProgram()
        return ProgramResult(
            code: result.terminationStatus.shellCode, output: result.standardOutput,
            errors: result.standardError)
    }
}

extension Program {
    /// Runs the client, and calls `onLine` with each output line and the client's process ID.
    static func watchClient(
        _ arguments: [String], of node: TestNode, environment: [String: String] = [:], errors: URL,
        onLine: @escaping @Sendable (String, pid_t) async throws -> Void
    ) async throws -> ProgramResult {
        let overrides = Dictionary(
            uniqueKeysWithValues: node.environment.merging(environment) { $1 }.map {
                (Environment.Key(stringLiteral: $0), Optional($1))
            })
        let file = try FileDescriptor.open(
            FilePath(errors.path), .writeOnly, options: [.create, .truncate],
            permissions: .ownerReadWrite)
        let result = try await Subprocess.run(
            .path(path("client")), arguments: Arguments(arguments),
            environment: .inherit.updating(overrides), input: .none, output: .sequence,
            error: .fileDescriptor(file, closeAfterSpawningProcess: true)
        ) { execution in
            var lines = ""
            for try await line in execution.standardOutput.strings() {
                lines += line.hasSuffix("\n") ? line : line + "\n"
                try await onLine(
                    line.trimmingCharacters(in: .newlines),
                    pid_t(execution.processIdentifier.value))
            }
            return lines
        }
        return ProgramResult(
            code: result.terminationStatus.shellCode, output: result.closureResult,
            errors: (try? String(contentsOf: errors, encoding: .utf8)) ?? "")
    }
}

extension TerminationStatus {
    /// The exit code as a shell reports it.
    var shellCode: Int32 {
        switch self {
        case .exited(let code): Int32(code)
        case .signaled(let signal): 128 + Int32(signal)
        }
    }
}
