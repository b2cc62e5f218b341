import Foundation
import Testing

/// Checks that every dashboard file is listed in `dashboard.c`; the daemon serves no others.
@Suite struct DashboardFileTests {
    @Test func `every file of the dashboard is embedded under its own name`() throws {
        let sources = SourceTree.root.path + "/Sources"
        let list = try String(
            contentsOfFile: sources + "/EmbeddedFiles/dashboard.c", encoding: .utf8)
        let names = try FileManager.default.contentsOfDirectory(atPath: sources + "/Dashboard")
        try #require(names.contains("index.html"))
        let missing = names.filter { name in
            let array = String(name.map { $0.isLetter || $0.isNumber ? $0 : "_" })
            let isListed =
                list.contains(" \(array)[] = {\n#embed \"../Dashboard/\(name)\"\n")
                && list.contains("{\"\(name)\", \(array), sizeof \(array)},")
            return !isListed && !name.hasSuffix(".d.ts")
        }
        #expect(missing == [], "add these to Sources/EmbeddedFiles/dashboard.c")
    }
}
