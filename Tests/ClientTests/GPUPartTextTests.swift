import ControlAPI
import Model
import Testing

/// Tests how a retry changes a task's GPUs, and which size is advised.
@Suite struct GPUPartTextTests {
    @Test func `a part and whole GPUs replace each other in a retry`() throws {
        var (spec, part, whole) = (TaskSpec(command: ["train"]), RetryChanges(), RetryChanges())
        (part.view.gpuMemory, whole.view.gpus) = (8 << 30 - 1, 2)
        try whole.apply(to: &spec)
        try part.apply(to: &spec)
        #expect(spec.resources.gpuMebibytes == 8_192 && spec.resources.counts.isEmpty)
        try RetryChanges().apply(to: &spec)
        #expect(spec.resources.gpuMebibytes == 8_192)
        try whole.apply(to: &spec)
        #expect(spec.resources.gpuMebibytes == 0 && spec.resources.counts["gpu"] == 2)
    }

    @Test(arguments: [(300, "1G"), (6_144, "8G"), (70_000, "81559M")])
    func `the advised size leaves a margin, and fits the card`(peak: UInt64, size: String) {
        #expect(Resources.gpuPart(forPeak: peak, onCard: 81_559) == size)
    }
}
