import ControlAPI
import Model
import Testing

/// Tests `unnamedLimits`, the field that lists the resource limits left unset by the user; older
/// nodes ignore it.
@Suite struct UnnamedLimitTests {
    @Test func `a value that equals the default counts as named`() throws {
        var view = SpecView(command: ["x"])
        #expect(try view.spec().unnamedLimits == .all)
        #expect(try !view.spec().asksForLimits)
        view.memory = 64 << 20
        #expect(try view.spec().unnamedLimits == [.cpu, .pids])
        #expect(try view.spec().asksForLimits)
    }

    @Test func `an older node sees the defaults and one unknown field`() throws {
        var spec = try SpecView(command: ["x"]).spec()
        #expect(spec.pidsLimit == 4_096)
        #expect(try TaskSpec(decoding: spec.encoded) == spec)
        #expect(spec.encoded.suffix(3) == [59, 1, 7])
        spec.unnamedLimits = []
        #expect(spec == TaskSpec(command: ["x"]))
        #expect(try TaskSpec(decoding: spec.encoded).pidsLimit == 512)
    }

    @Test func `a spec that was shown can be submitted again, and edits to it count`() throws {
        let spec = try SpecView(command: ["x"]).spec()
        var shown = SpecView(spec)
        #expect(shown.unnamedLimits == ["cpus", "memory", "pids"])
        #expect(try shown.spec() == spec)
        shown.memory = 1 << 30
        #expect(try shown.spec().unnamedLimits == [.cpu, .pids])
        #expect(try shown.spec().resources.memoryBytes == 1 << 30)
        shown.unnamedLimits = ["disk"]
        #expect(throws: InvalidInput.self) { try shown.spec() }
    }
}
