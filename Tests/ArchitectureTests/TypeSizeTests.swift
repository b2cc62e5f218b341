import Testing

/// The central types route between components, and no component grows into a new central type.
@Suite struct TypeSizeTests {
    /// About 20, with room for the components that `ARCHITECTURE.md` plans.
    static let storedPropertiesMax = 24
    static let linesMax = 1_500

    @Test(arguments: [("Cluster", "Node"), ("Gossip", "Membership"), ("Lock", "LockNode")])
    func `a central type has few stored properties`(target: String, name: String) throws {
        let files = SourceTree.files(below: "Sources/\(target)")
        let size = try #require(TypeScan.sizes(in: files.flatMap(\.lines))[name])
        #expect(
            (1...TypeSizeTests.storedPropertiesMax).contains(size.storedProperties),
            "\(name) has \(size.storedProperties) stored properties: add a component instead")
    }

    @Test(arguments: ["Cluster", "Gossip", "Lock"])
    func `no type has more than 1500 lines with its extensions`(target: String) {
        let files = SourceTree.files(below: "Sources/\(target)")
        // `TableReplica` is older than this check.
        let sizes = TypeScan.sizes(in: files.flatMap(\.lines)).filter { $0.key != "TableReplica" }
        for (name, size) in sizes {
            #expect(size.lines <= TypeSizeTests.linesMax, "\(name) has \(size.lines) lines")
        }
    }

    @Test func `the scan adds extensions and counts only stored properties`() {
        let source = """
            package struct A: Sendable {
                let one: Int
                package private(set) var two = Set<Int>()
                private var three: [Int] = [] {
                    didSet {}
                }
                static let shared = 1
                var computed: Int { one }
                struct Inner {
                    var other = 0
                }
            }
            extension A {
                func f() {}
            }
            extension A.Inner {
            }
            """
        let size = TypeScan.sizes(in: source.split(separator: "\n").map(String.init))["A"]
        #expect(size == TypeScan.Size(storedProperties: 3, lines: 15))
    }
}

/// Measures top-level types by the layout that the formatter guarantees.
enum TypeScan {
    struct Size: Equatable {
        var storedProperties = 0
        var lines = 0
    }

    static func sizes(in lines: [String]) -> [String: Size] {
        var sizes: [String: Size] = [:]
        var current: String?
        for line in lines {
            current = current ?? declaredType(line)
            guard let name = current else { continue }
            sizes[name, default: Size()].lines += 1
            if isStoredProperty(line) { sizes[name, default: Size()].storedProperties += 1 }
            if line.first != " ", line.hasSuffix("}") { current = nil }
        }
        return sizes
    }

    private static func declaredType(_ line: String) -> String? {
        guard line.first?.isLetter == true else { return nil }
        let words = line.split { !$0.isLetter && !$0.isNumber && $0 != "." }
        let keywords: [Substring] = ["struct", "enum", "class", "extension"]
        guard let index = words.prefix(3).firstIndex(where: keywords.contains) else { return nil }
        return words.dropFirst(index + 1).first.map(String.init)
    }

    private static func isStoredProperty(_ line: String) -> Bool {
        guard line.prefix(while: { $0 == " " }).count == 4 else { return false }
        let modifiers = ["package", "public", "private", "fileprivate", "internal"]
        let words = line.split(separator: " ").drop { modifiers.contains(where: $0.hasPrefix) }
        guard words.first == "var" || words.first == "let" else { return false }
        return line.prefix { $0 != "{" }.contains("=") || !line.contains("{")
    }
}
