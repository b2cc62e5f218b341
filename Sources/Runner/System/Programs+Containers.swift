/// Finds the programs that a runner uses.
extension Programs {
    static func find(
        _ name: String, package: String, in directories: [String] = searchPath
    ) throws(RunnerError) -> String {
        if let path = locate(name, in: directories) { return path }
        throw RunnerError(
            "\(name) is missing; install it with: apt-get install \(package) (or start with "
                + "--no-tasks for a node that runs no tasks)")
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

    /// Finds conmon, and checks that it runs.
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
        let result = try Programs.run(program, ["--version"], environment: environment)
        guard result.code == 0 else {
            throw RunnerError(
                "\(program) cannot run (exit code \(result.code): "
                    + "\(Programs.lastLine(result.output))); install it again (or start with "
                    + "--no-tasks for a node that runs no tasks)")
        }
        return result.output
    }

    /// Finds a Magpie program next to the running executable, or on the PATH.
    static func own(_ name: String) throws(RunnerError) -> String {
        if let path = locate(name, in: [ownFolder] + searchPath) { return path }
        throw RunnerError(
            "\(name) is missing; it is built with the daemon and must be installed next to it")
    }

}
