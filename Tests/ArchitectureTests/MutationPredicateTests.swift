import Testing

/// Checks that code branches on a mutation only through `isOn`, which is always false in shipped
/// programs.
@Suite struct MutationPredicateTests {
    @Test func `every branch for a mutation goes through the one predicate`() {
        let comparison = /[mM]utation\??\s*[!=]=\s*\.|(switch|case .* =) [\w.]*[mM]utation\b/
        var uses = 0
        for file in SourceTree.files(below: "Sources") where !file.path.hasSuffix("Switch.swift") {
            for (index, line) in file.lines.enumerated() where line.contains("utation") {
                if line.contains("utation.isOn(") { uses += 1 }
                #expect(!line.contains(comparison), "\(file.path):\(index + 1): use isOn")
            }
        }
        #expect(uses >= 84, "a mutation switch has lost its branch")
    }
}
