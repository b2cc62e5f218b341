import SystemPackage
import Testing

/// `isOn` reads one constant: `MutationFlag` defines it weakly as false, and `Mutations` as true.
@Suite(.timeLimit(.minutes(1))) struct ShippedBuildTests {
    @Test(arguments: [("daemon", ["V"]), ("simulate", ["R"])])
    func `only the simulator is linked with mutation switches`(
        program: String, symbolKinds: [String]
    ) async throws {
        let script = #"nm -P "$1" | awk '$1 == "magpie_has_mutations" { print $2 }'"#
        let result = try await Program.run(
            "/bin/sh", ["-c", script, "sh", Program.path(program).string])
        #expect(result.output.split(separator: "\n").map(String.init) == symbolKinds)
    }
}
