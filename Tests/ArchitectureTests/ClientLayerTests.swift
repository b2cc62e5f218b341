import Foundation
import Testing

/// Checks the layering rules between the client's targets that the compiler cannot enforce.
@Suite struct ClientLayerTests {
    @Test(
        arguments: [
            ("import ArgumentParser", ["Commands", "Setup"]), ("APIPaths.", ["APIClient"]),
            ("Command.parse(", []), ("SubmitRequest(", ["Submission"]),
        ] as [(String, Set<String>)])
    func `restricted code appears only in the listed targets`(text: String, targets: Set<String>) {
        let files = SourceTree.files(below: "Sources/Client")
            .filter { $0.lines.contains { $0.contains(text) } }.map(\.path)
        #expect(Set(files.map { $0.components(separatedBy: "/")[2] }) == targets, "\(files)")
    }
}
