import Foundation
import Testing

/// No code reads prose: a cause is a case, and an error has a code.
@Suite struct ProseTests {
    /// The folder that may: it knows what released versions write.
    private static let readers = "Sources/Model/Compatibility/"

    /// Regular expressions are slow, so only lines with one of these get them.
    private static let starts = ["eason", "message"].flatMap { name in
        [".", "?.", " ==", " !="].map { name + $0 }
    }

    private static func readsProse(_ line: String) -> Bool {
        line.contains(
            /(?:[rR]eason(?:\??\.(?:text|bytes))?|message)\??(?:\.utf8)?\.(?:hasPrefix|hasSuffix|contains|starts|split|firstRange|firstIndex|trimmingPrefix|replacing)\b/
        ) || line.contains(/(?:[rR]eason(?:\??\.text)?|message) [=!]= "[^"]/)
    }

    @Test func `only the folder for compatibility looks into reasons and messages`() {
        // The runner has to read what runtimes and image tools print.
        for file in SourceTree.files(below: "Sources")
        where !file.path.hasPrefix(Self.readers) && !file.path.hasPrefix("Sources/Runner/") {
            for line in file.lines where Self.starts.contains(where: line.contains) {
                #expect(!Self.readsProse(line), "\(file.path): ask for a cause or a code: \(line)")
            }
        }
    }

    @Test func `only the client's folder for compatibility asks what a text says`() {
        let paths = SourceTree.files(below: "Sources/Client")
            .filter { $0.lines.contains { $0.contains("isSaid(") || $0.contains("Cause(text:") } }
        #expect(paths.map(\.path) == ["Sources/Client/APIClient/Compatibility/OlderNodes.swift"])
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
