import Logging
import Model
import Synchronization

/// Writes audit lines to the daemon's log; the copies of a server, one for each socket, share it.
final class AuditLog: Sendable {
    /// How many requests without a valid token are logged in a minute; anyone can send those.
    static let anonymousPerMinuteMax = 60

    private struct Allowance {
        var renewal: Instant?
        var left = 0
        var omitted = 0
    }

    private let logger: Logger
    private let anonymous = Mutex(Allowance())

    init(_ logger: Logger) {
        self.logger = logger
    }

    func write(_ fields: [AuditLine.Field]) {
        logger.info(
            "\(AuditLine(fields).text)",
            metadata: [JSONLogHandler.fieldsKey: .dictionary(AuditLine.metadata(fields))])
    }

    /// Writes a line about an unknown caller, within the limit; the next line counts those left out.
    func write(anonymous fields: [AuditLine.Field], at now: Instant = NodeDriver.now) {
        let omitted: Int? = anonymous.withLock { allowance in
            if allowance.renewal.map({ now >= $0 }) ?? true {
                allowance.renewal = now + .seconds(60)
                allowance.left = AuditLog.anonymousPerMinuteMax
            }
            guard allowance.left > 0 else {
                allowance.omitted += 1
                return nil
            }
            defer { (allowance.left, allowance.omitted) = (allowance.left - 1, 0) }
            return allowance.omitted
        }
        guard let omitted else { return }
        write(fields + [("omitted", omitted > 0 ? "\(omitted)" : nil)])
    }
}
