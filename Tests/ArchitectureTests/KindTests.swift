import Testing

/// Shared code uses `TaskKind`'s properties, and never checks whether a record is a rank.
@Suite struct KindTests {
    private static let targets = [
        "Table", "Content", "Execution", "Scheduling", "Administration", "Reports",
        "Notifications", "Cluster",
    ]

    private static func asksForRanks(_ line: String) -> Bool {
        ["isRank", "leadsRanks", "owningTask", "spec.ranks"].contains(where: line.contains)
    }

    @Test(arguments: targets)
    func `only a folder named Ranks asks whether a record is a rank`(target: String) {
        let files = SourceTree.files(below: "Sources/\(target)")
        #expect(!files.isEmpty)
        for file in files where !file.path.contains("/Ranks/") {
            #expect(file.lines.filter(Self.asksForRanks) == [], "\(file.path): ask `kind`")
        }
    }

    @Test func `the scan finds the rank checks in the Ranks folder`() {
        let files = SourceTree.files(below: "Sources/Scheduling/Ranks")
        #expect(files.flatMap(\.lines).contains(where: Self.asksForRanks))
    }
}
