import Foundation
import Testing

/// No code reads prose: a cause is a case, and an error has a code.
@Suite struct ProseTests {
    /// The files that may: they know what released versions write.
    private static let readers: Set<String> = [
        "Model/OutcomeReason", "Model/OutcomeReason+Causes", "Client/ServerError",
        // It only labels a log line with the task that the line names.
        "Daemon/JSONLogHandler",
    ]

    /// Regular expressions are slow, so only lines with one of these get them.
    private static let starts = ["eason", "message"].flatMap { name in
        [".", "?.", " ==", " !="].map { name + $0 }
    }

    private static func readsProse(_ line: String) -> Bool {
        line.contains(
            /(?:[rR]eason(?:\??\.(?:text|bytes))?|message)\??(?:\.utf8)?\.(?:hasPrefix|hasSuffix|contains|starts|split|firstRange|firstIndex|trimmingPrefix|replacing)\b/
        ) || line.contains(/(?:[rR]eason(?:\??\.text)?|message) [=!]= "[^"]/)
    }

    @Test func `only the reason's own type and the client's error type look into their texts`() {
        // The runner has to read what runtimes and image tools print.
        for file in SourceTree.files(below: "Sources")
        where !Self.readers.contains(file.moduleAndName) && !file.path.hasPrefix("Sources/Runner/")
        {
            for line in file.lines where Self.starts.contains(where: line.contains) {
                #expect(!Self.readsProse(line), "\(file.path): ask for a cause or a code: \(line)")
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
