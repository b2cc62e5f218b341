/// Why a cron expression or a time zone file was refused.
package struct CronError: Error, Hashable, Sendable, CustomStringConvertible {
    /// The cause, and what to write instead.
    package let description: String

    init(_ description: String) {
        self.description = description
    }
}
