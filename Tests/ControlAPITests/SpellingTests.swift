import ControlAPI
import Foundation
import Model
import Testing

@Suite struct SpellingTests {
    @Test(
        arguments: [
            ("512Mi", 512 << 20), ("1.5Gi", 3 << 29), ("4Ki", 4_096), ("1Ti", 1 << 40),
            ("1Pi", 1 << 50), ("129e6", 129_000_000), ("2gi", 2 << 30), (" 512 MiB\r", 512 << 20),
            ("5i", nil), ("Mi", nil), ("1,5G", nil), ("1Ei", nil), ("1Mii", nil),
        ] as [(String, UInt64?)])
    func `sizes are read as Kubernetes writes them`(text: String, bytes: UInt64?) {
        #expect((try? Quantities.bytes(text)) == bytes)
    }

    @Test(
        arguments: [
            ("500m", 0.5), ("1500m", 1.5), ("2", 2), (".25", 0.25), ("m", nil), ("500M", nil),
            ("nan", nil), ("0,5", nil), ("", nil),
        ] as [(String, Double?)])
    func `cores and millicores are read`(text: String, cores: Double?) {
        #expect((try? Quantities.cpus(text)) == cores)
    }

    @Test(
        arguments: [
            ("01:30:00", 5_400), ("1-00:00:00", 86_400), ("90:00", 5_400), ("2-12", 216_000),
            ("1-01:30", 91_800), ("100:00:00", 360_000), ("90", 90), ("1e-3", 0.001),
            ("1h30m0s", 5_400), ("1.5h", 5_400), ("2 days 1 hour", 176_400), ("1w", 604_800),
            ("1:2:3:4", nil), ("1-", nil), ("-1:00", nil), ("1:", nil), ("1:00-2", nil),
            ("1-2-3", nil), ("1:+2", nil), ("99999-00", nil), ("1h30", nil), ("1M", nil),
            ("UNLIMITED", nil), ("nan", nil),
        ] as [(String, Double?)])
    func `durations are read as Slurm and Kubernetes write them`(text: String, seconds: Double?) {
        #expect((try? Quantities.seconds(text)) == seconds)
    }

    @Test func `a combining mark hides no separator`() throws {
        #expect(try Quantities.volume("/\u{301}a:/\u{301}b:ro").target == "/\u{301}b")
        #expect(throws: InvalidInput.self) { try Quantities.volume("/a/../\u{301}b:/c") }
        #expect("A=\u{301}b=c".keyAndValue?.value == "\u{301}b=c")
        #expect(TaskFilter(labels: ["k"]).contains(name: nil, labels: ["k=\u{301}"]))
        var request = ExecRequest(command: ["a"])
        request.environment = ["A=\u{301}"]
        #expect(try request.program().environment == ["A=\u{301}"])
    }
}

@Suite struct ClockZoneTests {
    private let now = WallTime(milliseconds: 1_000_000_000)
    private let tokyo = ClockZone { _ in 9 * 3_600 }
    /// Berlin's time zone, with summer time from 2026-03-29T01:00Z to 2026-10-25T01:00Z.
    private let berlin = ClockZone { (1_774_746_000..<1_792_890_000).contains($0) ? 7_200 : 3_600 }

    @Test(arguments: [
        "2026-03-01T09:00:00", "2026-03-01 09:00", "2026-03-01T00:00:00Z", "2026-03-01 00:00 UTC",
        "2026-03-01T01:00:00+01:00", "2026-03-01 05:30:00 +0530", "2026-02-28T19:00-05",
        "2026-03-01T09:00:00,000", "1772323200",
    ])
    func `a time is local unless it names its zone`(text: String) throws {
        let time = try Quantities.time(text, now: now, zone: tokyo)
        #expect(time.description == "2026-03-01T00:00:00.000Z")
    }

    @Test(arguments: [
        ("2026-03-29", "2026-03-28T23:00:00.000Z"),
        ("2026-03-29T03:00", "2026-03-29T01:00:00.000Z"),
        ("2026-07-01T12:00", "2026-07-01T10:00:00.000Z"),
        ("1-00:00:00", "1970-01-11T13:46:40.000Z"),
    ])
    func `the offset is that of the date`(text: String, utc: String) throws {
        #expect(try Quantities.time(text, now: now, zone: berlin).description == utc)
    }

    @Test(arguments: [
        ("2026-03-29T02:30", "does not exist"),
        ("2026-10-25T02:30", "2026-10-25T02:30:00+02:00 or 2026-10-25T02:30:00+01:00"),
        ("09:00", "is not a valid time"), ("2026-03", "is not a valid time"),
        ("2026-03-01T09:00+1", "is not a valid time"),
        ("2026-03-01T09:00 JST", "is not a valid time"),
    ])
    func `an ambiguous time is refused`(text: String, words: String) {
        let error = #expect(throws: InvalidInput.self) {
            try Quantities.time(text, now: now, zone: berlin)
        }
        #expect(error?.cause.contains(words) == true)
    }

    @Test func `a time is shown with its offset`() {
        let time = "2026-03-01T00:00:00.250Z"
        #expect(tokyo.text(time) == "2026-03-01T09:00:00+09:00")
        #expect(ClockZone { _ in -12_600 }.text(time) == "2026-02-28T20:30:00-03:30")
        #expect(ClockZone.utc.text(time, showsMilliseconds: true) == time)
        #expect(tokyo.text("-") == "-")
    }
}

@Suite struct TerminalTextTests {
    private let hostile = "a\u{1B}[31m\r\n\t\u{7F}\u{9B}\u{202E}\u{2066}é👩‍💻"

    @Test func `control characters become escapes, and other text stays`() {
        let shown = #"a\x1b[31m\r\n\t\x7f\u009b\u202e\u2066é👩‍💻"#
        #expect(TerminalText.escaped(hostile) == shown)
        #expect(TerminalText.escaped(shown) == shown)
        #expect(TerminalText.escapedLines("a\r\nb") == "a\\r\nb")
        #expect(TerminalText.dollarQuoted("'\\\n") == #"$'\'\\\n'"#)
        #expect(TerminalText.dollarQuoted("a b") == nil)
    }

    @Test func `escaped JSON keeps its value`() throws {
        let json = TerminalText.escapedJSON(
            String(decoding: try JSONEncoder().encode([hostile]), as: UTF8.self))
        #expect(TerminalText.escaped(json) == json)
        #expect(try JSONDecoder().decode([String].self, from: Data(json.utf8)) == [hostile])
    }
}
