import Model

@testable import Cron

extension CronExpression {
    /// Tells whether the expression names a time.
    func matches(_ minute: LocalMinute) -> Bool {
        latest(atOrBefore: minute) == minute
    }
}
