import Model
import ProtocolInspection

@testable import Cron

/// The byte and text decoders in `Cron`.
enum CronDecoders {
    static let all: [ByteDecoder] = [
        ByteDecoder(text: "Cron.CronExpression", .unwritten) { text in
            let expression = try CronExpression(text)
            guard let first = expression.next(after: LocalMinute(-1)) else {
                preconditionFailure("an expression that never matches was accepted")
            }
            precondition(expression.count(after: LocalMinute(-1), through: first) == 1)
            return ""
        },
        ByteDecoder("Cron.ZoneRules", .unwritten) { bytes in
            let rules = try ZoneRules(tzif: bytes)
            let minute = LocalMinute(year: 2040, month: 3, day: 25, hour: 2, minute: 30)
            precondition(rules.latestDue(at: rules.instant(of: minute)) >= minute)
            return []
        },
    ]
}
