import Foundation
import Testing

/// Checks that a release states the same version everywhere, and pins its dependencies to the
/// tested versions.
@Suite struct ReleaseTests {
    @Test(arguments: ["Package.swift", "Fuzzing/Package.swift"])
    func `every direct dependency has an exact version`(manifest: String) throws {
        let dependencies = try text(of: manifest).matches(of: /\.package\([^)]*\)/).map(\.output)
        try #require(!dependencies.isEmpty)
        let loose = dependencies.filter { !$0.contains(/exact: "\d+\.\d+\.\d+"/) }
        #expect(loose.isEmpty)
    }

    @Test func `the programs, the API and the changelog name the same version`() throws {
        let source = try text(of: "Sources/Model/SoftwareVersion.swift")
        let version = try #require(source.firstMatch(of: /text = "(\d+\.\d+\.\d+)"/)).output.1
        let api = try text(of: "Sources/ControlAPI/openapi.json")
        #expect(api.firstMatch(of: /"version": "([^"]*)"/)?.output.1 == version)
        #expect(try text(of: "CHANGELOG.md").firstMatch(of: /\n## (\S+)/)?.output.1 == version)
    }

    private func text(of path: String) throws -> String {
        try String(contentsOf: SourceTree.root.appendingPathComponent(path), encoding: .utf8)
    }
}
