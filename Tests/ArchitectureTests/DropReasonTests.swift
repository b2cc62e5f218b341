import Testing

@Suite struct DropReasonTests {
    @Test func `the daemon reports every reason for a dropped packet from the start`() throws {
        let files = SourceTree.files(below: "Sources")
        let given = files.flatMap(\.lines).filter { $0.contains(".drop") }.flatMap { line in
            line.matches(of: /\.drop(?:ped)?\((?:reason: )?"([^"]+)"/).map(\.1)
        }
        let counters = try #require(files.first { $0.moduleAndName == "Daemon/Counter" })
        let listed = counters.lines.drop { !$0.contains("let dropReasons") }
            .prefix { !$0.contains("]") }.flatMap { $0.matches(of: /"([^"]+)"/).map(\.1) }
        #expect(Set(given).symmetricDifference(listed).isEmpty, "update Counter.dropReasons")
    }
}
