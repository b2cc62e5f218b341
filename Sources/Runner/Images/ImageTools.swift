import CShims
import Glibc

/// The programs that the image store uses, each with a bound on its time and its output.
struct ImageTools: Sendable {
    /// Where programs are looked for.
    let searchPath: [String]

    /// Finds a program.
    ///
    /// - Throws: `.missingProgram`, with the name of the Debian package that has it.
    func find(_ name: String, package: String) throws(ImageError) -> String {
        if let path = Programs.locate(name, in: searchPath) { return path }
        throw ImageError(
            .missingProgram, "\(name) is missing; install it with: apt-get install \(package)")
    }

    /// Waits for a child, and kills it at the deadline; the code is `nil` then.
    static func wait(for id: pid_t, until deadline: ContinuousClock.Instant) -> Int32? {
        let descriptor = magpie_pidfd_open(id)
        defer { if descriptor >= 0 { close(descriptor) } }
        let left = max(.zero, deadline - .now)
        var polled = pollfd(reading: descriptor)
        let milliseconds = Int32(clamping: Int64(left / .milliseconds(1)) + 1)
        let hasEnded = descriptor < 0 || poll(&polled, 1, milliseconds) > 0
        if !hasEnded { kill(id) }
        let code = Spawner.wait(for: id)
        return hasEnded ? code : nil
    }

    /// Ends a program that has not been waited for, with those that it started.
    static func kill(_ id: pid_t) {
        // Each leads a session of its own.
        Glibc.kill(-id, SIGKILL)
        Glibc.kill(id, SIGKILL)
    }

    /// The last line that a program wrote, shortened.
    static func lastLine(_ text: String) -> String {
        let line = text.split(separator: "\n").last.map(String.init) ?? "no reason given"
        return line.count > 500 ? String(line.prefix(500)) + "…" : line
    }
}
