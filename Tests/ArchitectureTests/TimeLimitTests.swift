import Testing

/// Checks the tests' time limits, which must be long because all tests share the CPU in parallel.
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
