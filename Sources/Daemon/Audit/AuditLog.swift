import Logging
import Model
import Synchronization

/// Writes audit lines to the daemon's log; shared by the API servers of all sockets.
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

    /// Logs an unauthenticated request, unless rate-limited; the next line that is logged says how
    /// many were dropped.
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
