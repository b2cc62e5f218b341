import Foundation
import Testing

@testable import FileTrees

/// Checks `DownloadGlobs` against the same cases as the Python worker's matcher.
@Suite struct DownloadPatternTests {
    /// A pattern, and paths below `/work`; the path of a folder ends with a slash.
    private struct Row: Decodable {
        let pattern: String
        let matches: [String]
        let misses: [String]
    }

    private static let table = URL(fileURLWithPath: #filePath).resolvingSymlinksInPath()
        .deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()
        .appendingPathComponent("Python/tests/download_patterns.json")

    @Test func `download patterns match as in the table that Python shares`() throws {
        let rows = try JSONDecoder().decode([Row].self, from: Data(contentsOf: Self.table))
        #expect(!rows.isEmpty)
        for row in rows {
            let globs = try DownloadGlobs([row.pattern])
            var found: [String] = []
            for text in row.matches + row.misses {
                let path = try TreePath(text)
                if globs.matches(path, isFolder: text.hasSuffix("/")) { found.append(text) }
            }
            #expect(found == row.matches, "pattern: \(row.pattern)")
        }
    }
}
