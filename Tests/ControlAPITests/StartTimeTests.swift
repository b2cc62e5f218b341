import ControlAPI
import Model
import Testing

/// What `--at` and `not_before` accept.
@Suite struct StartTimeTests {
    /// Berlin's time zone, with summer time from 2026-03-29T01:00Z to 2026-10-25T01:00Z.
    private let berlin = ClockZone { (1_774_746_000..<1_792_890_000).contains($0) ? 7_200 : 3_600 }

    @Test(arguments: [
        ("03-28T12:00", "+90m", "03-28T13:30:00+01"),
        ("03-28T12:00", "NOW+1hour", "03-28T13:00:00+01"),
        ("03-28T12:00", "now", "03-28T12:00:00+01"), ("03-28T12:00", "22:00", "03-28T22:00:00+01"),
        ("03-28T12:00", "9:00", "03-29T09:00:00+02"), ("03-28T12:00", "noon", "03-29T12:00:00+02"),
        ("03-28T12:00", "tomorrow", "03-29T00:00:00+01"),
        ("03-29T12:00", "02:30", "03-30T02:30:00+02"),
        ("10-25T02:45+02", "02:30", "10-25T02:30:00+01"),
        ("03-28T12:00", "2026-07-01 08:00", "07-01T08:00:00+02"),
        ("03-28T12:00", "02:30", "skip the next 02:30"), ("03-28T12:00", "90m", "write +90m"),
        ("03-28T12:00", "2200", "use 22:00"), ("03-28T12:00", "25:00", "not a valid start time"),
        ("03-28T12:00", "+-5m", "not a valid duration"),
        ("03-28T12:00", "", "not a valid start time"),
        ("03-28T12:00", "2026-02-30T10:00", "not a valid start time"),
    ])
    func `the client reads delays and local times`(now: String, text: String, result: String) throws
    {
        let now = try Quantities.time("2026-\(now)", now: WallTime(milliseconds: 0), zone: berlin)
        do {
            #expect(
                berlin.text(try Quantities.startTime(text, now: now, zone: berlin))
                    == "2026-\(result):00")
        } catch {
            #expect(error.cause.contains(result))
        }
    }

    @Test(arguments: [
        "+90m", "10m", "22:00", "2027-01-31", "2027-01-31T22:00:00", "1800000000",
        "1969-12-31T23:59:59Z", "9999-12-31T23:59:59-01:00",
    ])
    func `the API takes only a full time with an offset`(text: String) throws {
        var view = SpecView(command: ["true"])
        view.notBefore = "2027-01-31T22:00:00+01:00"
        #expect(try view.spec().notBefore?.description == "2027-01-31T21:00:00.000Z")
        view.notBefore = text
        #expect(throws: InvalidInput.self) { try view.spec() }
    }
}
