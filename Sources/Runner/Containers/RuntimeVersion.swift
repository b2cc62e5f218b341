/// The name and version that an OCI runtime reports.
struct RuntimeVersion: Equatable, CustomStringConvertible {
    let name: String
    let version: String

    /// The first versions that know `rro`, the option for recursively read-only mounts.
    private static let oldest = ["crun": [1, 4], "runc": [1, 1]]

    var description: String { "\(name) \(version)" }

    /// Reads the output of `--version`, which begins with "NAME version NUMBER".
    init?(output: String) {
        let words = output.split(whereSeparator: \.isWhitespace).prefix(3).map(String.init)
        guard words.count == 3, words[1] == "version" else { return nil }
        (name, version) = (words[0], words[2])
    }

    /// Runs `runtime --version`, executing `copy` instead if given; `nil` if the output cannot be
    /// parsed.
    ///
    /// - Throws: `RunnerError` if the program cannot be run.
    init?(of runtime: String, copy: String? = nil) throws(RunnerError) {
        let environment = PortableBuild.environment(for: runtime)
        self.init(output: try Programs.version(of: copy ?? runtime, environment: environment))
    }

    /// Whether this version is known to leave read-only mounts writable.
    var isTooOld: Bool {
        let numbers = version.split { !$0.isNumber }.prefix(2).compactMap { Int($0) }
        guard version.first?.isNumber == true, let oldest = RuntimeVersion.oldest[name] else {
            return false
        }
        return numbers.lexicographicallyPrecedes(oldest)
    }

    /// A runtime's name and version for messages, or its path if they are unknown.
    static func describe(_ runtime: String) -> String {
        (try? RuntimeVersion(of: runtime)).map { "\($0) (\(runtime))" } ?? runtime
    }

    /// What to do about a runtime that cannot make read-only mounts.
    static let remedy = "install crun 1.4 or runc 1.1, or a later version"

    /// The first of `runtimes` that is not too old.
    ///
    /// - Throws: `RunnerError` if a runtime that is checked cannot be run, or if all are too old;
    ///   the error then gives the first runtime's name and version.
    static func firstUsable(of runtimes: [String]) throws(RunnerError) -> String {
        for runtime in runtimes where try RuntimeVersion(of: runtime)?.isTooOld != true {
            return runtime
        }
        throw RunnerError(
            "the container runtime \(describe(runtimes.first ?? "")) cannot make read-only mounts, "
                + "so tasks could write to the host's /usr; \(remedy)")
    }

    /// A notice that an installed crun was skipped as too old; `nil` if none was.
    static func notice(for configuration: RunnerConfiguration) -> String? {
        guard configuration.isRunc, let crun = Programs.locate("crun"),
            let version = try? RuntimeVersion(of: crun), version.isTooOld
        else { return nil }
        return
            "\(version) cannot make read-only mounts, so tasks run under \(configuration.runtime)"
    }
}
