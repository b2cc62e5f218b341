import OperatingSystem
import ControlAPI
import Glibc
import Model
import Testing

@testable import APIClient
@testable import Console
@testable import JobRuntime
@testable import Slurm

/// Tests the logic of Slurm job steps, without starting any process.
@Suite struct StepTests {
    private let now = ContinuousClock.now

    private func variables(_ settings: String...) -> Variables {
        Variables(block: settings.joined(separator: "\0").utf8)
    }

    private func arguments(_ line: String) throws -> SlurmArguments {
        try SlurmArguments(line.split(separator: " ").map(String.init), Srun.options)
    }

    private func demand(_ line: String) throws -> StepDemand {
        let job = variables(
            "MAGPIE_HOSTNAMES=n1,n2", "MAGPIE_SLURM_CPUS=4", "MAGPIE_SLURM_GPUS=2",
            "SLURM_MEM_PER_CPU=125")
        return try StepLayout(arguments(line), job, in: JobSite(variables: job)).demand
    }

    private func progress(_ line: String) throws -> StepProgress {
        StepProgress(
            name: "7.0", hosts: ["n1"], shares: [2],
            try StepOptions(arguments(line), variables(), taskCount: 2),
            at: now)
    }

    @Test func `steps get different GPUs, and wait for them though CPUs are free`() throws {
        var ledger = StepLedger(nodeCount: 2, cpus: 4, gpus: 2)
        let one = try demand("-n1 --gpus-per-task=1")
        let grants = (0..<5).compactMap { _ in ledger.take(one) }
        #expect(grants.map { $0.nodes + $0.gpus[0] } == [[0, 0], [1, 0], [0, 1], [1, 1]])
        #expect(ledger.take(try demand("-n5")) == nil)
        #expect(ledger.take(try demand("-n8 --overlap"))?.nodes == [0, 1])
        ledger.giveBack(grants[3], of: one)
        #expect(ledger.take(one) == StepGrant(number: 5, nodes: [1], gpus: [[1]]))
    }

    @Test func `a step prefers an idle node, unless it names one`() throws {
        var ledger = StepLedger(nodeCount: 2, cpus: 4, gpus: 2)
        let nodes = try ["-n1", "-n1 -r0", "-n1", "-n1 --whole", "-n1"].map {
            ledger.take(try demand($0))?.nodes
        }
        #expect(nodes == [[0], [0], [1], nil, [0]])
        #expect(try demand("-n99 -O").cpus == [4, 4])
    }

    @Test(arguments: [
        ("none", [[4, 5], [4, 5], [4, 5]]), ("single:2", [[4], [4], [5]]),
        ("verbose,per_task:1", [[4], [5], [4]]), ("map_gpu:1,0", [[5], [4], [5]]),
        ("closest", []), ("single:0", []), ("map_gpu:0*2,1", []),
    ])
    func `a binding shares out the step's GPUs`(text: String, seen: [[Int]]) {
        let binding = GPUBinding(text, warningAs: .srun)
        #expect((0..<3).compactMap { binding?.gpus(ofTask: $0, among: [4, 5]) } == seen)
    }

    @Test(arguments: [
        ("-n2", false, true), ("-n2", true, false), ("-n1", false, false), ("-n4", false, false),
    ])
    func `torchrun joins the job's nodes only if it runs once on each`(
        line: String, isStandalone: Bool, joins: Bool
    ) throws {
        var job = variables(
            "MAGPIE_HOSTNAMES=n1,n2", "MAGPIE_SLURM_CPUS=4", "PET_NNODES=2", "PET_NPROC_PER_NODE=1")
        let site = JobSite(variables: job)
        job["PET_NPROC_PER_NODE"] = "3"
        try StepLayout(arguments(line), job, in: site).leaveRendezvous(
            in: &job, isStandalone: isStandalone, site)
        #expect(job["PET_NNODES"] == (joins ? "2" : nil) && job["PET_NPROC_PER_NODE"] == "3")
    }

    @Test func `a step waits for the memory that it names`() throws {
        var ledger = StepLedger(nodeCount: 2, cpus: 4, gpus: 2, mebibytes: 500)
        let (large, small) = try (demand("--mem=400"), demand("-n4 --mem-per-cpu=60"))
        let grant = ledger.take(large)
        #expect(ledger.take(small) == nil)
        ledger.giveBack(try #require(grant), of: large)
        #expect(ledger.take(small) != nil)
    }

    @Test(arguments: ["-n9", "-N3", "-n1 -c5", "-G5", "-w n3", "-x n[1-2]", "-r2", "-n0"])
    func `a step that its job can never hold is refused`(line: String) {
        #expect(throws: ClientFailure.self) { try demand(line) }
    }

    @Test func `a step's time limit sends SIGTERM first, and a failure keeps the grace`()
        throws
    {
        var step = try progress("-t1 -K")
        #expect(step.reached(now + .seconds(59)) == [])
        #expect(step.reached(now + .seconds(60)).last == .signal(SIGTERM))
        #expect(!step.ended(0, ProcessEnd(status: SIGTERM), at: now).contains(.signal(SIGKILL)))
        #expect(step.reached(now + .seconds(90)) == [.signal(SIGKILL)])
    }

    @Test func `leftover processes go on while they work, up to a bound`() {
        func left(_ ticks: Int, isBusy: Bool = false) -> [pid_t: ProcessTree.Status] {
            [9: .init(name: "gzip", isBusy: isBusy, ticks: ticks)]
        }
        var wait = StepLeftovers(left(50), at: now)
        #expect(wait.judge(left(50), at: now) == .wait)
        #expect(wait.judge(left(53), at: wait.deadline) == .wait)
        #expect(wait.judge(left(53, isBusy: true), at: wait.deadline) == .wait)
        var idle = wait
        #expect(idle.judge(left(55), at: wait.deadline) == .kill(["gzip"]))
        #expect(wait.judge(left(99), at: now + JobProgram.killWait) == .kill(["gzip"]))
    }

    @Test func `MPI_Abort ends the step with its code`() throws {
        var step = try progress("")
        #expect(
            step.received(pmi: Array("cmd=abort exitcode=5\n".utf8), from: 1).last
                == .signal(SIGKILL))
        _ = step.ended(0, ProcessEnd(status: SIGKILL), at: now)
        #expect(step.exitCode == 5)
    }

    @Test func `MPI learns which tasks share a node`() {
        var server = PMIServer(name: "7.0", shares: [3, 2, 2])
        let answer = "cmd=get_result rc=0 value=(vector,(0,1,3),(1,2,2))"
        #expect(
            server.receive("cmd=get key=PMI_process_mapping", from: 4) == [.answer(task: 4, answer)]
        )
    }

    @Test func `a partial line is buffered up to a limit`() {
        var buffer = LineBuffer(label: "1: ")
        #expect(buffer.take(Array("a\nb".utf8)) == Array("1: a\n".utf8))
        #expect(buffer.take(nil) == Array("1: b\n".utf8))
        buffer = LineBuffer()
        #expect(buffer.take(Array(repeating: 65, count: LineBuffer.lineSizeBytesMax)).isEmpty)
        #expect(buffer.take([65]).count == LineBuffer.lineSizeBytesMax + 1)
    }

    @Test(arguments: [
        ("%J-%3t", "7.2-001", true), ("%%t%q%", "%t%q%", false), ("\\%t", "%t", false),
        ("%A_%a", "7_4294967294", false),
    ])
    func `patterns name Slurm's files`(text: String, path: String, isPerTask: Bool) {
        let task = variables("SLURM_JOB_ID=7", "MAGPIE_SLURM_STEP=2", "SLURM_PROCID=1")
        #expect(OutputPattern(text)?.path(for: task) == path)
        #expect(OutputPattern(text)?.isPerTask == isPerTask)
    }

    @Test func `the supervisor gets a script's bytes back`() throws {
        let bytes = Array("#!/bin/sh\necho '\\x41\\\\' é\n".utf8) + [0xE9, 0x31, 0x0A]
        #expect(JobWork.bytes(ofEscaped: try JobScript(bytes: bytes).escaped) == bytes)
    }

    @Test func `a container has a link for each of Slurm's commands`() {
        let names =
            SlurmTool.allCases.map(\.rawValue) + [TaskClient.supervisorName, JobProgram.shellName]
        #expect(names == TaskClient.slurmNames)
    }

    @Test func `variables set the options of their own command`() throws {
        let own = variables(
            "SALLOC_TIMELIMIT=5", "SBATCH_GPUS_PER_TASK=1", "SBATCH_WAIT=0", "SBATCH_REQUEUE=1")
        #expect(try JobOptions.fromVariables(of: .salloc, own).words { _ in true } == ["--time=5"])
        #expect(
            try JobOptions.fromVariables(of: .sbatch, own).words { _ in true } == [
                "--gpus-per-task=1", "--requeue",
            ])
    }
}
