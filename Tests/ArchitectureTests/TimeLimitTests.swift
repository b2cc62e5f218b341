import Testing

/// Tests run in parallel, so each one's time limit includes the work of all.
@Suite struct TimeLimitTests {
    private static let minutesMin = 30

    @Test func `a time limit only guards against a hang`() {
        for file in SourceTree.files(below: "Tests") {
            for (index, line) in file.lines.enumerated() where line.contains("timeLimit") {
                guard let limit = line.firstMatch(of: /timeLimit\(\.minutes\((\d+)\)/) else {
                    continue
                }
                #expect(
                    Int(limit.output.1) ?? 0 >= Self.minutesMin,
                    "\(file.path):\(index + 1): allow \(Self.minutesMin) minutes")
            }
        }
    }
}
