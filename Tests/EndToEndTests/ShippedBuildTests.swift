import SystemPackage
import TestSupport
import Testing

/// Checks that mutations (deliberate bugs) cannot be switched on in the shipped daemon.
///
/// `isOn` reads one constant, which `MutationFlag` defines weakly as false. Linking `Mutations`
/// overrides it with true.
@Suite(.sharesCore, .timeLimit(.minutes(30))) struct ShippedBuildTests {
    @Test(arguments: [("daemon", "00"), ("simulate", "01")])
    func `only the simulator is linked with mutation switches`(program: String, byte: String)
        async throws
    {
        let script = #"""
            at=0x$(nm -P "$1" | awk '$1 == "magpie_has_mutations" { print $3 }')
            objdump -s --start-address=$at --stop-address=$((at + 1)) "$1" | awk 'END { print $2 }'
            """#
        let result = try await Program.run(
            "/bin/sh", ["-c", script, "sh", Program.path(program).string])
        #expect(result.output == byte + "\n")
    }
}
