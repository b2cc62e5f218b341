import Glibc

/// Finds the programs that a runner uses.
enum Programs {
    static func find(
        _ name: String, package: String, in directories: [String] = searchPath
    ) throws(RunnerError) -> String {
        if let path = locate(name, in: directories) { return path }
        throw RunnerError(
            "\(name) is missing; install it with: apt-get install \(package) (or start with "
                + "--no-tasks for a node that runs no tasks)")
    }

    /// The first of some directories' programs with a name.
    static func locate(_ name: String, in directories: [String]) -> String? {
        directories.map { "\($0)/\(name)" }.first { Files.isExecutable($0) }
    }

    static func runtime(_ wanted: String?) throws(RunnerError) -> String {
        if let wanted {
            guard Files.isExecutable(wanted) else {
                throw RunnerError("the container runtime \(wanted) is not an executable file")
            }
            return try RuntimeVersion.firstUsable(of: [wanted])
        }
        let installed = ["crun", "runc"].compactMap { locate($0, in: containerSearchPath) }
        if !installed.isEmpty { return try RuntimeVersion.firstUsable(of: installed) }
        throw RunnerError(
            "no container runtime: crun is missing; install it with: apt-get install crun (or "
                + "start with --no-tasks for a node that runs no tasks)")
    }

    /// The container monitor, which is known to start.
    static func monitor() throws(RunnerError) -> String {
        let path = try find("conmon", package: "conmon", in: containerSearchPath)
        _ = try version(of: path)
        return path
    }

    /// What a program prints for `--version`.
    ///
    /// - Throws: `RunnerError` with the cause if it cannot run, as when it lacks a library.
    static func version(of program: String, environment: [String] = []) throws(RunnerError)
        -> String
    {
        let result = try Spawner.run(program, ["--version"], environment: environment)
        guard result.code == 0 else {
            throw RunnerError(
                "\(program) cannot run (exit code \(result.code): "
                    + "\(ImageTools.lastLine(result.output))); install it again (or start with "
                    + "--no-tasks for a node that runs no tasks)")
        }
        return result.output
    }

    /// The folder of the program that runs.
    static let ownFolder = Files.path(Files.components(Files.realPath("/proc/self/exe")).dropLast())

    /// A program of our own stands beside the one that runs, or on the PATH.
    static func own(_ name: String) throws(RunnerError) -> String {
        if let path = locate(name, in: [ownFolder] + searchPath) { return path }
        throw RunnerError(
            "\(name) is missing; it is built with the daemon and must be installed next to it")
    }

    private static var bundled: [String] { PortableBuild.current.map { [$0.helpers] } ?? [] }

    /// A portable build prefers the runtime and the monitor that it was tested with.
    static var containerSearchPath: [String] { bundled + searchPath }

    /// The host's other tools come first: they get security updates, and can read its settings.
    static var searchPath: [String] {
        let path = getenv("PATH").map { String(cString: $0) } ?? ""
        let usual = ["/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin"]
        return path.split(separator: ":").map(String.init) + usual + bundled
    }
}
