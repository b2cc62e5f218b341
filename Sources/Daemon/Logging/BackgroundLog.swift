import Dispatch
import Logging
import Synchronization

/// Writes log entries on a separate thread, so that logging never blocks the event loop that renews
/// the lease.
///
/// A write to standard error blocks while its disk is overloaded or its pipe is full.
final class BackgroundLog: Sendable {
    /// How many entries may wait; later ones are dropped, and a warning gives their number.
    static let waitingMax = 8_192
    /// An entry delayed at least this long gets a `delayed` field.
    private static let notableDelay: Duration = .seconds(2)

    private let queue = DispatchQueue(label: "magpie.log")
    private let counts = Mutex((waiting: 0, dropped: 0))

    /// A logger with the same output and level as `logger`, which never blocks.
    func wrapping(_ logger: Logger) -> Logger {
        Logger(label: logger.label) { _ in Handler(base: logger.handler, owner: self) }
    }

    /// Waits until all earlier entries are written.
    func flush() async {
        await withCheckedContinuation { continuation in queue.async { continuation.resume() } }
    }

    private func add(_ event: LogEvent, to handler: any LogHandler) {
        let hasRoom = counts.withLock { counts in
            let hasRoom = counts.waiting < Self.waitingMax
            if hasRoom { counts.waiting += 1 } else { counts.dropped += 1 }
            return hasRoom
        }
        guard hasRoom else { return }
        let added = ContinuousClock.now
        queue.async { self.write(event, to: handler, delay: .now - added) }
    }

    private func write(_ event: LogEvent, to handler: any LogHandler, delay: Duration) {
        var event = event
        if delay >= Self.notableDelay {
            var metadata = event.metadata ?? [:]
            metadata["delayed"] = "\(delay.components.seconds)s"
            event.metadata = metadata
        }
        handler.log(event: event)
        let dropped = counts.withLock { counts in
            counts.waiting -= 1
            guard counts.waiting == 0 else { return 0 }
            defer { counts.dropped = 0 }
            return counts.dropped
        }
        guard dropped > 0 else { return }
        Logger(label: "magpie") { _ in handler }
            .warning("dropped \(dropped) log entries: standard error was blocked")
    }

    private struct Handler: LogHandler {
        var base: any LogHandler
        let owner: BackgroundLog

        var logLevel: Logger.Level {
            get { base.logLevel }
            set { base.logLevel = newValue }
        }

        var metadata: Logger.Metadata {
            get { base.metadata }
            set { base.metadata = newValue }
        }

        subscript(metadataKey key: String) -> Logger.Metadata.Value? {
            get { base[metadataKey: key] }
            set { base[metadataKey: key] = newValue }
        }

        func log(event: LogEvent) { owner.add(event, to: base) }
    }
}
