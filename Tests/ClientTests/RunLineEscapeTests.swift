import ArgumentParser
import ControlAPI
import Testing

@testable import Client
@testable import Console
@testable import Submission

@Suite struct RunLineEscapeTests {
    @Test func `a shell reads control characters and quotes back as they were`() {
        #expect(Shell.quoted("\u{1B}[31m\r") == #"$'\x1b[31m\r'"#)
        #expect(Shell.quoted("'\u{301}") == "''\\''\u{301}'")
    }

    @Test func `a value may start with a combining mark`() throws {
        let words = ["-e", "A=\u{301}", "-l", "b=\u{301}", "--constraint", "c=\u{301}", "true"]
        #expect(try RunCommand.parse(words).request().checkedSpec().environment == ["A=\u{301}"])
    }
}
