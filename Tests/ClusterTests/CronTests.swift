import Cron
import Model
import ProtocolInspection
import Testing

@testable import Administration
@testable import Cluster
@testable import ClusterHarness
@testable import Content
@testable import Execution
@testable import Messaging
@testable import Reports
@testable import Scheduling
@testable import Table

/// Cron expressions and time zone rules.
@Suite struct CronTests {
    /// The time from which the tests search for matches, a Friday.
    private static let start = LocalMinute(year: 2027, month: 1, day: 1)

    @Test(arguments: [
        ("30 2 * * mon-fri", "2027-01-01 02:30, 2027-01-04 02:30, 2027-01-05 02:30"),
        (" 5-20/10,07\t0 1 JAN * ", "2027-01-01 00:05, 2027-01-01 00:07, 2027-01-01 00:15"),
        ("0 0 * * Sat-sun", "2027-01-02 00:00, 2027-01-03 00:00, 2027-01-09 00:00"),
        ("0 0 * feb-march 7", "2027-02-07 00:00, 2027-02-14 00:00, 2027-02-21 00:00"),
        ("*/90 * * * *", "2027-01-01 01:00, 2027-01-01 02:00, 2027-01-01 03:00"),
        ("@weekly", "2027-01-03 00:00, 2027-01-10 00:00, 2027-01-17 00:00"),
        ("0 0 31 * *", "2027-01-31 00:00, 2027-03-31 00:00, 2027-05-31 00:00"),
        // A date matches if its day of month or its weekday does. If either of these fields starts
        // with `*`, both must match.
        ("0 0 1-31/2 * mon", "2027-01-03 00:00, 2027-01-04 00:00, 2027-01-05 00:00"),
        ("0 0 */2 * mon", "2027-01-11 00:00, 2027-01-25 00:00, 2027-02-01 00:00"),
        ("0 0 30 2 mon", "2027-02-01 00:00, 2027-02-08 00:00, 2027-02-15 00:00"),
        ("0 0 29 2 */7", "2032-02-29 00:00, 2060-02-29 00:00, 2088-02-29 00:00"),
    ])
    func `an expression matches as in crontab(5)`(text: String, expected: String) throws {
        let expression = try CronExpression(text)
        let found = try (1...3).map { try #require(expression.match($0, after: Self.start)) }
        #expect(found.map(\.text).joined(separator: ", ") == expected)
        #expect(expression.next(after: found[0]) == found[1])
        #expect(expression.latest(atOrBefore: LocalMinute(found[2].value - 1)) == found[1])
        #expect(expression.count(after: found[0], through: found[2]) == 2)
        #expect(expression.matches(found[2]))
    }

    @Test(arguments: [
        ("* * * *", "found 4"), ("0 0 12 * * ?", "Quartz"), ("0 12 ? * mon", "Quartz"),
        ("60 * * * *", "minute 60 is out of range; use 0-59"), ("0 0 0 * *", "use 1-31"),
        ("0 99999999999999999999 * * *", "out of range"), ("0 0 * * 8", "0-7 or sun-sat"),
        ("*/0 * * * *", "from 1 up"), ("5/10 * * * *", "write 5-59/10"),
        ("0 22-2 * * *", "write 22-23,0-2"), ("1,,2 * * * *", "lacks a value"),
        ("+1 * * * *", "not a valid minute"), ("0 0 * mon *", "not a valid month"),
        ("@reboot", "no single boot"), ("@often", "@hourly"), ("0 0 30,31 2 *", "never matches"),
        ("30 2 * * * /bin/backup -v", #"only "30 2 * * *" as the expression"#),
        ("@daily ./report", #""./report" as the command"#), ("0 0 12 * * MON-FRI", "Quartz"),
        ("0 0 12 ? * 6L 2030", "Quartz"), ("CRON_TZ=UTC 0 2 * * *", "--tz"),
        (String(repeating: "1,", count: 508) + "1 * * * *", "1024 bytes"),
    ])
    func `a bad expression is refused with the cause`(text: String, cause: String) {
        let error = #expect(throws: CronError.self) { try CronExpression(text) }
        #expect(error?.description.contains(cause) == true)
    }

    @Test func `every minute up to the year 9999 has its number, and no other`() throws {
        let expression = try CronExpression("* * * * *")
        let (before, last) = (LocalMinute(.min), LocalMinute(LocalMinute.values.upperBound))
        let count = expression.count(after: before, through: LocalMinute(.max))
        #expect(count == LocalMinute.values.count)
        #expect(expression.match(count, after: before) == last)
        #expect(expression.match(.max, after: before) == nil)
        #expect(expression.next(after: last) == nil)
        #expect(expression.latest(atOrBefore: before) == nil)
    }

    /// Each row has a POSIX time zone rule, and the month and day when its clocks go back in 2027.
    @Test(arguments: [
        ("CET-1CEST,M3.5.0,M10.5.0/3", 10, 31), ("EST5EDT,M3.2.0,M11.1.0", 11, 7),
        ("<+1030>-10:30<+11>-11,M10.1.0,M4.1.0", 4, 4),
        ("<+00>0<+02>-2,M3.5.0/1,M10.5.0/3", 10, 31),
        ("<-04>4<-03>,M9.1.6/24,M4.1.6/24", 4, 4),
    ])
    func `a wildcard keeps its interval when clocks go back`(rule: String, month: Int, day: Int)
        throws
    {
        let zone = try Self.zone(rule)
        let start = zone.instant(of: LocalMinute(year: 2027, month: month, day: day - 1))
        let table = Timetable(try CronExpression("*/10 * * * *"), in: zone, repeatsAfter: start)
        var (due, repeatCount) = (DueTime(zone.latestDue(at: start)), 0)
        for step in 1...2 * 144 {
            let expected = start + .seconds(600 * step)
            due = try #require(table.next(after: due))
            #expect(zone.instant(of: due) == expected)
            #expect(table.next(after: expected + .seconds(-600)) == expected)
            if due.isRepeat { repeatCount += 1 }
        }
        #expect(repeatCount >= 3)
    }

    private static func zone(_ rule: String) throws -> ZoneRules {
        // A TZif header, and a data block with one local time type and no transitions.
        var block = Array("TZif2".utf8) + [UInt8](repeating: 0, count: 45)
        block[39] = 1
        return try ZoneRules(tzif: block + block + "\n\(rule)\n".utf8)
    }

    /// Each row has a POSIX time zone rule, a scheduled local time, and the UTC time at which that
    /// run is due.
    @Test(arguments: [
        ("CET-1CEST,M3.5.0,M10.5.0/3", [3, 28, 1, 59], "2027-03-28T00:59"),
        ("CET-1CEST,M3.5.0,M10.5.0/3", [3, 28, 2, 30], "2027-03-28T01:00"),
        ("CET-1CEST,M3.5.0,M10.5.0/3", [10, 31, 2, 30], "2027-10-31T00:30"),
        ("CET-1CEST,M3.5.0,M10.5.0/3", [10, 31, 3, 0], "2027-10-31T02:00"),
        ("<+1030>-10:30<+11>-11,M10.1.0,M4.1.0", [10, 3, 2, 15], "2027-10-02T15:30"),
        ("<-02>2<-01>,M3.5.0/-1,M10.5.0/0", [3, 27, 23, 30], "2027-03-28T01:00"),
        ("AAA3BBB,J60,300", [3, 1, 2, 30], "2027-03-01T05:00"),
        ("<+0545>-5:45", [1, 1, 0, 0], "2026-12-31T18:15"),
    ])
    func `a repeated time is due once, and a skipped one when the gap ends`(
        rule: String, time: [Int], expected: String
    ) throws {
        let zone = try Self.zone(rule)
        let minute = LocalMinute(
            year: 2027, month: time[0], day: time[1], hour: time[2], minute: time[3])
        let due = zone.instant(of: minute)
        #expect(due.description == "\(expected):00.000Z")
        for seconds in stride(from: -7_200, through: 7_200, by: 30) {
            #expect((zone.latestDue(at: due + .seconds(seconds)) >= minute) == (seconds >= 0))
        }
    }
}
