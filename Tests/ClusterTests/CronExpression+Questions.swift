import Model

@testable import Cron

extension CronExpression {
    /// Whether the expression matches a time.
    func matches(_ minute: LocalMinute) -> Bool {
        latest(atOrBefore: minute) == minute
    }
}
