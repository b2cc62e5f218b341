import Foundation
import Testing

/// No code parses message text: causes are enum cases, and errors have codes.
@Suite struct ProseTests {
    /// The only folder that may parse message text, for compatibility with released versions.
    private static let readers = "Sources/Model/Compatibility/"

    /// A prefilter for the slow regular expressions: only lines with one of these substrings are
    /// matched.
    private static let starts = ["eason", "message"].flatMap { name in
        [".", "?.", " ==", " !="].map { name + $0 }
    }

    private static func readsProse(_ line: String) -> Bool {
        line.contains(
            /(?:[rR]eason(?:\??\.(?:text|bytes))?|message)\??(?:\.utf8)?\.(?:hasPrefix|hasSuffix|contains|starts|split|firstRange|firstIndex|trimmingPrefix|replacing)\b/
        ) || line.contains(/(?:[rR]eason(?:\??\.text)?|message) [=!]= "[^"]/)
    }

    @Test func `only the folder for compatibility looks into reasons and messages`() {
        // The runner is exempt: it must parse the output of container runtimes and image tools.
        for file in SourceTree.files(below: "Sources")
        where !file.path.hasPrefix(Self.readers) && !file.path.hasPrefix("Sources/Runner/") {
            for line in file.lines where Self.starts.contains(where: line.contains) {
                #expect(!Self.readsProse(line), "\(file.path): ask for a cause or a code: \(line)")
            }
        }
    }

    @Test func `the client matches no message text`() {
        let paths = SourceTree.files(below: "Sources/Client")
            .filter { $0.lines.contains { $0.contains("isSaid(") || $0.contains("Cause(text:") } }
        #expect(paths.map(\.path) == [])
    }

    @Test func `a node words the change of an option only through OptionChange`() {
        for file in SourceTree.files(below: "Sources")
        where !file.path.hasPrefix("Sources/Client/") && !file.path.hasSuffix("/OptionChange.swift")
        {
            for line in file.lines where line.contains("--set ") {
                Issue.record("\(file.path): use OptionChange: \(line)")
            }
        }
    }

    @Test func `the scan finds texts that are matched`() {
        let lines = [
            #"task.reason.hasPrefix("a")"#, #"row.reason.text.contains("a")"#,
            #"error.message == "a""#, #"outcome.reason.bytes.split(separator: 0)"#,
        ]
        #expect(lines.allSatisfy(Self.readsProse))
        #expect(!Self.readsProse("row.reason.bytes.count + reasons.contains(reason)"))
    }
}
