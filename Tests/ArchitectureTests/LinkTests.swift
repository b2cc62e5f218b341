import Foundation
import Testing

/// Links between the repository's Markdown pages lead somewhere.
@Suite struct LinkTests {
    @Test func `every relative link and anchor resolves`() throws {
        let pages = try LinkTests.pages(below: "")
        try #require(pages.contains("README.md") && pages.contains("Docs/Guides/Tasks.md"))
        for path in pages {
            let page = SourceTree.root.appendingPathComponent(path)
            for link in try MarkdownPage(at: page).relativeLinks {
                #expect(LinkTests.resolves(link, from: page), "\(path) has a broken link")
            }
        }
    }

    @Test(arguments: ["Missing.md", "#missing", "Docs/Install.md#missing", "Docs#install"])
    func `a missing file or heading is noticed`(link: String) {
        #expect(
            !LinkTests.resolves(link, from: SourceTree.root.appendingPathComponent("README.md")))
    }

    @Test func `links and headings in code do not count`() {
        let page = MarkdownPage(
            """
            # The `run` command: what's new?
            [one](A.md#b), ![two
            lines](c.svg "title"), `[code](D.md)`, [web](https://example.org), [`e`](E.md)
            ```
            # comment [code](F.md)
            ```
            ## Notes
            ## Notes
            [label]: G.md
            """)
        #expect(page.relativeLinks == ["A.md#b", "c.svg", "E.md", "G.md"])
        #expect(page.anchors == ["the-run-command-whats-new", "notes", "notes-1"])
    }

    private static func resolves(_ link: String, from page: URL) -> Bool {
        let parts = (link.removingPercentEncoding ?? link).components(separatedBy: "#")
        let target =
            parts[0].isEmpty
            ? page : page.deletingLastPathComponent().appendingPathComponent(parts[0])
        guard parts.count > 1 else { return FileManager.default.fileExists(atPath: target.path) }
        return (try? MarkdownPage(at: target))?.anchors.contains(parts[1]) ?? false
    }

    /// The paths of the Markdown files below a folder, without hidden folders such as `.build`.
    private static func pages(below folder: String) throws -> [String] {
        let base = SourceTree.root.path + "/" + folder
        let names = try FileManager.default.contentsOfDirectory(atPath: base)
        return try names.filter { !$0.hasPrefix(".") }.sorted().flatMap { name in
            let type = try FileManager.default.attributesOfItem(atPath: base + name)[.type]
            if type as? FileAttributeType == .typeDirectory {
                return try pages(below: folder + name + "/")
            }
            return name.hasSuffix(".md") ? [folder + name] : []
        }
    }
}

/// The links and headings of a Markdown page.
private struct MarkdownPage {
    /// The lines outside fenced code blocks.
    private var lines: [String] = []

    init(_ text: String) {
        var isInCode = false
        for line in text.components(separatedBy: "\n") {
            if line.drop(while: \.isWhitespace).hasPrefix("```") {
                isInCode.toggle()
            } else if !isInCode {
                lines.append(line)
            }
        }
    }

    init(at file: URL) throws {
        self.init(try String(contentsOf: file, encoding: .utf8))
    }

    /// The targets of inline links, images and link definitions, except those with a URL scheme.
    var relativeLinks: [String] {
        lines.filter { $0.contains("]") }
            .flatMap { line in
                line.replacing(/`[^`]*`/, with: "")
                    .matches(of: /(?:\]\(|^\[[^\]]+\]:\ +)([^)\s]+)/).map { String($0.1) }
            }
            .filter { $0.prefixMatch(of: /[a-z]+:/) == nil }
    }

    /// The anchors that GitHub gives the headings; a repeated one gets a number.
    var anchors: [String] {
        var counts: [String: Int] = [:]
        return lines.compactMap { $0.wholeMatch(of: /#+\ +(.*)/)?.1 }.map { heading in
            let anchor = heading.lowercased().replacing(" ", with: "-")
                .filter { $0.isLetter || $0.isNumber || $0 == "-" || $0 == "_" }
            let earlier = counts[anchor, default: 0]
            counts[anchor] = earlier + 1
            return earlier == 0 ? anchor : "\(anchor)-\(earlier)"
        }
    }
}
