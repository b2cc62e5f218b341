import Runner
import Testing

@Suite struct MachineShareTests {
    private let whole = MachineShare(environment: [:])

    @Test func `an allocation bounds cores and memory`() {
        #expect(MachineShare(environment: ["SLURM_CPUS_ON_NODE": "1"]).cores == min(1, whole.cores))
        var variables = ["SLURM_CPUS_ON_NODE": "2", "SLURM_MEM_PER_CPU": "3"]
        #expect(MachineShare(environment: variables).memoryBytes == UInt64(6 << 20))
        variables["SLURM_MEM_PER_NODE"] = "5"
        #expect(MachineShare(environment: variables).memoryBytes == UInt64(5 << 20))
    }

    @Test(arguments: ["0", "", "-1", "2(x3)", "99999999999"])
    func `a value that is no amount changes nothing`(text: String) {
        let share = MachineShare(environment: [
            "SLURM_CPUS_ON_NODE": text, "SLURM_MEM_PER_NODE": text,
        ])
        #expect(share.cores == whole.cores && share.memoryBytes == whole.memoryBytes)
    }
}
