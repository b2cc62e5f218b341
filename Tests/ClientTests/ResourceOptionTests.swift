import ArgumentParser
import ControlAPI
import Model
import Testing

@testable import APIClient
@testable import Client
@testable import Submission

/// Tests that `--gpus` and `--resource` both set a task's named resources.
@Suite struct ResourceOptionTests {
    private func spec(_ flags: String) throws -> TaskSpec {
        try RunCommand.parse(flags.split(separator: " ").map(String.init) + ["true"]).request()
            .checkedSpec().spec()
    }

    @Test(arguments: [
        "--gpus 2 --resource licence=1", "--resource licence:1 --gpus gpu:2",
        "--resource gpu=2 --resource licence=1 --resource seat=0",
        "--resource gpu:2 --gpus count=2 --resource licence=1",
    ])
    func `the flags combine, and request no limit`(flags: String) throws {
        var spec = try spec(flags)
        #expect(spec.resources.counts == ResourceCounts(["gpu": 2, "licence": 1]))
        // Clear `unnamedLimits`, which a node of an older release would not store.
        spec.unnamedLimits = []
        #expect(!spec.asksForLimits)
    }

    @Test(arguments: ["a100:2", "gpu:a100:2"])
    func `a model becomes one more constraint`(value: String) throws {
        let spec = try spec("--gpus \(value) --constraint rack=1")
        #expect(spec.resources.counts == ResourceCounts(["gpu": 2]))
        #expect(spec.constraints.sorted() == ["gpu=a100", "rack=1"])
    }

    @Test(arguments: [
        ("--gpus all", "give a number"), ("--gpus device=0", "a100:2"),
        ("--gpus a100:x", "not a valid count"),
        ("--gpus 0.5", "--gpu-memory 10G"), ("--gpus a100:0.25", "--gpu-memory 10G"),
        ("--gpu-memory 8G --gpus 1", "omit --gpus"), ("--gpu-memory 8G --nodes 2", "whole GPUs"),
        ("--gpu-memory 8", "such as 8G"), ("--gpu-memory 8000", "such as 8000M"),
        ("--gpus 8G", "--gpu-memory 10G"), ("--gpu-memory 1M", "minimum of 256M"),
        ("--gpu-memory 2T", "maximum"),
        ("--gpus 1.5", "not a valid count"), ("--gpus 0 --resource gpu=2", "contradicts"),
        ("--resource licence", "NAME=COUNT"), ("--resource MATLAB=1", "lower-case"),
        ("--resource cpu=2", "use --cpus"), ("--resource a=1000000001", "whole number"),
        ("--resource a=1 --resource a=2", "more than once"),
        ((1...16).reduce("--gpus 1") { $0 + " --resource r\($1)=1" }, "the limit is 16"),
    ])
    func `bad input is refused with advice`(flags: String, advice: String) {
        let error = #expect(throws: (any Error).self) { try spec(flags) }
        #expect("\(String(describing: error))".contains(advice))
    }
}
