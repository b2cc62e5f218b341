import Console
import Testing

/// Which IDs in a message a terminal shows in the short form.
@Suite struct ShortIDTests {
    private static let id = "01a210d7-041f-7055-b9c0-290a894b2396"

    @Test(arguments: ["%", "task % failed", "see: client cp %_7:out", "(%), and %.", "'%:~'"])
    func `an ID that stands as a word is shortened`(text: String) {
        #expect(
            ShortID.shortening(text.replacing("%", with: Self.id))
                == text.replacing("%", with: "290a894b2396"))
    }

    @Test(arguments: [
        "kept runs/%", "kept %/log", "kept %.json", "kept '%'", "--env RUN=%", "GPU-%",
        "it matches %, 01a210d8-041f-7055-b9c0-290a894b2396",
        "no task 01a210d7-041f-4055-b9c0-290a894b2396",
    ])
    func `an ID in a name, or one whose short form would mislead, stays whole`(text: String) {
        let whole = text.replacing("%", with: Self.id)
        #expect(ShortID.shortening(whole) == whole)
    }

    @Test func `an ID in the user's own command stays whole`() {
        let hint = "for example: client run ./report \(Self.id)"
        #expect(ShortID.shortening(hint, except: ["./report", Self.id]) == hint)
    }
}
