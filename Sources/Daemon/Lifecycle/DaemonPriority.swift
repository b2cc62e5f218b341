import OperatingSystem
import CShims
import Foundation
import Logging
import NIOCore

/// Raises the daemon's priority, so that busy tasks cannot starve the thread that renews the lease.
///
/// Each setting needs a privilege, and is skipped without it. Tasks inherit none of the settings.
/// Source: decision 60.
enum DaemonPriority {
    /// How much to lower the event loop's nice value; 10 gives it 9 times conmon's CPU weight.
    private static let niceSteps: Int32 = 10
    /// The daemon's OOM score, as in the systemd unit; the launcher resets it for tasks.
    private static let outOfMemoryScore = -500
    private static let scorePath = "/proc/self/oom_score_adj"

    /// Raises the priority of the node's event loop, and keeps the daemon and its code in memory.
    static func raise(_ loop: any EventLoop, logger: Logger) {
        // Lock the code in memory: paging it back in would wait for a disk that tasks keep busy.
        if magpie_lock_code() != 0 { note("lock the daemon's code in memory", errno, logger) }
        lowerOutOfMemoryScore(logger)
        // Raise only this thread: hashing and unpacking must not take CPU from tasks.
        loop.execute {
            if magpie_raise_thread_priority(niceSteps) != 0 {
                note("raise the daemon's CPU priority", errno, logger)
            }
        }
    }

    /// Lowers the OOM score, unless the operator has set one.
    private static func lowerOutOfMemoryScore(_ logger: Logger) {
        guard (try? String(contentsOfFile: scorePath, encoding: .utf8)) == "0\n" else { return }
        let file = Descriptor(path: scorePath, O_WRONLY)
        guard let file else { return note("open \(scorePath)", errno, logger) }
        if !file.write("\(outOfMemoryScore)".utf8) {
            note("lower the daemon's OOM score", errno, logger)
        }
    }

    private static func note(_ operation: String, _ code: Int32, _ logger: Logger) {
        logger.debug("could not \(operation): \(errorText(code))")
    }
}
