import CShims
import NIOCore

/// The daemon's program text and constants in memory: most are needed at the start, and by rare requests.
///
/// The kernel maps the pages around each one that is run, and leaves them there: an idle daemon seems
/// to take twice the memory that it uses. Now and then all of them are unmapped, and those that are
/// run come back from the page cache, at less than a microsecond each.
enum ProgramText {
    /// How long after its start a daemon is taken to have begun its everyday life.
    private static let startLasts: TimeAmount = .seconds(10)
    /// How often it is done from then on.
    private static let interval: TimeAmount = .minutes(10)

    /// Unmaps all pages now.
    static func unmap() { magpie_unmap_text() }

    /// Maps the pages of the program's zeroed data, all of which a start needs.
    static func mapZeroed() { magpie_map_zeroed_data() }

    /// Has it done for as long as the loop runs.
    static func scheduleUnmapping(on loop: any EventLoop) {
        _ = loop.scheduleRepeatedTask(initialDelay: startLasts, delay: interval) { _ in unmap() }
    }
}
