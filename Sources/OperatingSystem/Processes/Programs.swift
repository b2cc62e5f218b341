import Glibc

/// Finds and runs the programs that a node uses.
package enum Programs {
    /// The `PATH` of root on most systems.
    package static let usualPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
    /// The folder of the running executable.
    package static let ownFolder = Files.path(
        Files.components(Files.realPath("/proc/self/exe")).dropLast())
    /// The timeout for one container runtime step; a slower step counts as hung.
    package static let stepTimeMax: Duration = .seconds(60)
    /// The most output that is read from one helper, in bytes.
    static let outputSizeBytesMax = 1 << 20

    private static var bundled: [String] { PortableBuild.current.map { [$0.helpers] } ?? [] }

    /// The search path for the OCI runtime and conmon; a portable build's tested copies come first.
    package static var containerSearchPath: [String] { bundled + searchPath }

    /// Where to find tools; host copies come first, since they get updates and use host settings.
    package static var searchPath: [String] {
        let path = getenv("PATH").map { String(cString: $0) } ?? ""
        return "\(path):\(usualPath)".split(separator: ":").map(String.init) + bundled
    }

    /// The path of the first executable with this name in `directories`.
    package static func locate(_ name: String, in directories: [String] = searchPath) -> String? {
        directories.map { "\($0)/\(name)" }.first { Files.isExecutable($0) }
    }

    /// Runs a helper program, and returns its stdout and stderr merged.
    ///
    /// If it exceeds the time or output limit, it is killed, with exit code 137.
    package static func run(
        _ path: String, _ arguments: [String], within limit: Duration = stepTimeMax,
        witness: Descriptor? = nil, environment: [String] = []
    ) throws(SystemError) -> (code: Int32, output: String) {
        let result = try ProgramResult(
            of: Invocation(helper: path, arguments, environment: environment), within: limit,
            sizeBytesMax: outputSizeBytesMax, mergesErrors: true, witness: witness)
        let output = String(decoding: result.output, as: UTF8.self)
        let remark = "the program timed out or wrote too much output, and was killed"
        return (result.code, result.exceeded == nil ? output : output + remark)
    }

    /// The last line that a program wrote, shortened.
    package static func lastLine(_ text: String) -> String {
        let line = text.split(separator: "\n").last.map(String.init) ?? "no reason given"
        return line.count > 500 ? String(line.prefix(500)) + "…" : line
    }
}
