import Glibc
import OperatingSystem

/// Delays the end of a pipe, so that a signal which has killed its writer reaches the task first.
///
/// Otherwise a Ctrl-C would let the program take a part of its input for the whole.
package struct InputEnd: Sendable {
    /// Whether standard input had a writer when this was made.
    private let hasWriter: Bool

    /// How long this process may take to notice a signal that the writer got at the same time.
    private static let noticeTime: Duration = .milliseconds(50)
    /// How long a signal may take from here to the program.
    private static let travelTime: Duration = .seconds(3)

    /// Looks at standard input.
    package init() {
        var state = pollfd(fd: STDIN_FILENO, events: 0, revents: 0)
        hasWriter = Descriptor.input.rawStatus?.isFile == false && poll(&state, 1, 0) == 0
    }

    /// Waits until the end, which the caller has just read, may be passed on.
    package func settle() async throws {
        if hasWriter { try await Task.sleep(for: Self.noticeTime) }
        while let last = [SIGINT, SIGTERM, SIGHUP].compactMap(SignalSources.lastArrival).max(),
            .now < last + Self.travelTime
        {
            try await Task.sleep(until: last + Self.travelTime)
        }
    }
}
