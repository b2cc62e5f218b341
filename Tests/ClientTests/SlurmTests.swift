import StateLiterals
import ArgumentParser
import ControlAPI
import Foundation
import Model
import TestSupport
import Testing

@testable import APIClient
@testable import Client
@testable import ClientFixtures
@testable import Console
@testable import JobRuntime
@testable import Slurm
@testable import Submission
@testable import Workspace

/// Slurm's options, scripts and formats; the expected texts are those of Slurm 22.05.
@Suite struct SlurmTests {
    private static let nodes = [
        node("n1", cpus: 4, labels: ["partition=short", "feature=avx"]),
        node("n2", cpus: 8, labels: ["partition=short", "rack=2", "gpu=a100"], gpus: 4),
        node("n3", cpus: 16, labels: ["partition=long"]),
    ]

    private static func node(_ name: String, cpus: Double, labels: [String], gpus: UInt32 = 0)
        -> NodeView
    {
        var node = NodeView(
            id: name, name: name, address: "", state: "alive", eligible: true, voter: true,
            leader: false, running: 0, cpus: cpus, memory: UInt64(cpus) << 30, load: 0,
            incarnation: 0, version: "", labels: labels + ["shared-dir=/usr"])
        node.resources = ["gpu": ResourceView(used: 0, total: gpus)]
        return node
    }

    private func arguments(_ line: String) throws -> SlurmArguments {
        try SlurmArguments(line.split(separator: " ").map(String.init), Sbatch.options)
    }

    /// The spec that `sbatch` submits when run in /usr/lib with the options in `line`.
    private func spec(_ line: String, shared: [String] = ["/usr"]) throws -> SpecView {
        let origin = JobPlan.Origin(
            access: AccessView(role: .user, name: "alice"), nodes: Self.nodes,
            folder: try JobFolder("/usr/lib", shared: shared), submitFolder: "/usr/lib", host: "h",
            umask: 0o22,
            variables: ["HOME": "/home/a", "A": "1", "MAGPIE_TOKEN": "t", "SLURM_NTASKS": "9"])
        let work = JobPlan.Work.script(try JobScript(wrapping: "true"), arguments: [], path: nil)
        let plan = try JobPlan(arguments(line), work, name: "my job", from: origin)
        return try plan.request.checkedSpec()
    }

    private func failure(_ body: () throws -> Void) -> String {
        do { try body() } catch { return (error as? ClientFailure)?.message ?? "\(error)" }
        return "no failure"
    }

    @Test(arguments: [
        (#"ALL,L="a,b",M=1"#, [#"L="a,b""#, "M=1"]), (#"'L=a,b',"M=c,d""#, ["L=a,b", "M=c,d"]),
        ("L=it's,M=1", ["L=it's", "M=1"]),
    ])
    func `a comma in quotes does not end an exported value`(text: String, expected: [String]) {
        #expect(ExportList(text).items.map { "\($0.name)=\($0.value ?? "")" } == expected)
    }

    @Test(arguments: [
        "NCCL_SOCKET_IFNAME", "GLOO_SOCKET_IFNAME", "UCX_NET_DEVICES", "NCCL_IB_HCA",
        "FI_TCP_IFACE",
        "OMPI_MCA_btl_tcp_if_include",
    ])
    func `a job without the host's network is not told to use one of its devices`(name: String) {
        let others = ["NCCL_DEBUG": "INFO", "TP_SOCKET_IFNAME": "lo", "MY_IFACE": "eno1"]
        let own = others.merging([name: "eno1"]) { $1 }
        let plain = JobEnvironment(export: nil, own: own, isShared: true, hasHostNetwork: false)
        #expect(plain.variables == others && plain.withheld == [name: "eno1"])
        for (export, isHost) in [("ALL,\(name)", false), ("ALL", true)] {
            let job = JobEnvironment(
                export: export, own: own, isShared: true, hasHostNetwork: isHost)
            #expect(job.variables == own && job.withheld.isEmpty)
        }
    }

    @Test(
        arguments: [
            (nil, nil, []), ("ALL,HF_TOKEN", nil, ["HF_TOKEN"]), ("DB", nil, ["DB"]),
            ("ALL", "ALL,DB", ["DB"]), ("NONE", "ALL,DB", []),
        ] as [(String?, String?, [String])])
    func `a job gets only the secrets that the user names`(
        export: String?, setting: String?, expected: [String]
    ) {
        let secrets = ["HF_TOKEN": "t", "DB": "postgres://u:p@db", "SSH_AUTH_SOCK": "/s"]
        var own = secrets.merging(["PWD": "/p"]) { $1 }
        own["SBATCH_EXPORT"] = setting
        let job = JobEnvironment(export: export, own: own, isShared: true, hasHostNetwork: true)
        #expect(secrets.keys.filter { job.variables[$0] != nil } == expected)
        #expect(job.withheld["PWD"] == nil)
    }

    @Test(.sharesCore) func `a listing takes one request, however many jobs it has`() async throws {
        let ids = (0..<300).map { "01900000-0000-7000-8000-000000\(400_000 + $0)" }
        let lines = try ids.map {
            try FakeNode.text(TaskView(id: $0, state: "queued", command: [], submitted: "")) + "\n"
        }.joined()
        try await FakeNode.run { _, _ in
            .whole(200, lines)
        } _: { node, connection in
            for (number, count) in [0, 2, 256, 257].enumerated() {
                var filter = JobFilter()
                filter.ids = ids.prefix(count).map { JobID(number: JobNumber.of($0)) }
                let list = JobList(connection, forecasts: true)
                let jobs = try await list.jobs(of: list.tasks(filter, explains: true), filter)
                #expect(jobs.count == (count == 0 ? ids.count : count))
                #expect(node.requests.count == number + 1)
            }
        }
    }

    @Test(.sharesCore, arguments: [0, 40])
    func `members are asked for singly only if their list lacks them`(listedCount: Int) async throws
    {
        var array = TaskView(
            id: "01900000-0000-7000-8000-000000013d52", state: "complete", command: [],
            submitted: ""
        )
        array.labels = [JobLabel.cpus.setting("1")]
        let progress = #"{"members":40,"chunks":40,"counts":{"complete":40}}"#
        array.array = try JSONDecoder().decode(ArrayProgressView.self, from: Data(progress.utf8))
        let indices = (0..<40).map { UInt32($0) }
        let map = MemberMapView(
            members: 40, positions: 0..<40, cellSize: 1, first: indices, last: indices,
            counts: ["complete": indices.map { _ in 1 }])
        let members = try indices.map {
            try FakeNode.text(
                TaskView(id: "\(array.id)_\($0)", state: "complete", command: [], submitted: ""))
                + "\n"
        }
        try await FakeNode.run { request, _ in
            if request.path.contains("/members") { return .whole(200, try FakeNode.text(map)) }
            let isList = request.path.contains("members_of")
            return .whole(200, members.prefix(isList ? listedCount : 1).joined())
        } _: { node, connection in
            let jobs = try await JobList(connection).jobs(of: TaskBrief(array), in: [.completed])
            #expect(jobs.count == 40 && node.requests.count == 2 + 40 - listedCount)
        }
    }

    @Test(
        arguments: [
            ([], true, "client cluster up --set shared-dir+=/usr/lib"),
            (["/home"], true, "run submitit in /home"), (["/usr"], false, "submit on a node"),
        ] as [([String], Bool, String)])
    func `a tool that waits for files is refused without a shared folder`(
        shared: [String], isOnNode: Bool, cure: String
    ) throws {
        let call = "srun python -u -m submitit.core._submit logs"
        let folder = try JobFolder("/usr/lib", shared: [])
        #expect(SharedFolderNeed(of: try JobScript(wrapping: "# \(call)"), in: folder) == nil)
        let need = try #require(SharedFolderNeed(of: try JobScript(wrapping: call), in: folder))
        let said = failure { try need.refuse(in: folder, shared: shared, isOnNode: isOnNode) }
        #expect(said.replacing("'", with: "").contains(cure), "\(said)")
    }

    @Test func `a job in a shared folder mounts it, and names no user`() throws {
        let spec = try spec("-t 1-2:3:4 -n2 -c 3 --mem-per-cpu=1GB -p short --nice=5 --no-requeue")
        #expect(spec.volumes == ["/usr:/usr"] && spec.workdir == "/usr/lib" && spec.files == nil)
        #expect(spec.container.user == nil && spec.container.network == nil)
        #expect(spec.constraints == ["partition=short", "shared-dir=/usr"])
        #expect(spec.cpus == 6 && spec.memory == 6 << 30 && spec.timeoutSeconds == 93_840)
        #expect(spec.priority == -5 && spec.restart == "never" && spec.name == "my_job")
        let variables = Set(spec.environment ?? [])
        #expect(variables.isSuperset(of: ["A=1", "HOME=/home/a", "SLURM_NTASKS=2"]))
        #expect(!variables.contains("MAGPIE_TOKEN=t"))
        #expect(!spec.command.joined().contains("true"), "command lines are public")
    }

    @Test(arguments: [
        ("-N2 --ntasks-per-node=4", 2, 4, "4(x2)"), ("-N3 -n7", 3, 3, "3,2(x2)"),
        ("-n4 --ntasks-per-node=2 -c3", 2, 6, "2(x2)"), ("-N 2-3 --exclusive", 2, 8, "1(x2)"),
    ])
    func `tasks are spread over nodes`(line: String, nodes: Int, cpus: Int, tasks: String) throws {
        let spec = try spec(line)
        #expect(spec.nodes == UInt32(nodes) && spec.launcher == true && spec.cpus == Double(cpus))
        #expect(spec.environment?.contains("SLURM_TASKS_PER_NODE=\(tasks)") == true)
    }

    @Test func `an unshared folder is uploaded, and its paths are mapped`() throws {
        let spec = try spec("-o /usr/lib/logs/%j.out", shared: [])
        #expect(spec.files != nil && spec.volumes == nil)
        let variables = Set(spec.environment ?? [])
        #expect(variables.contains("MAGPIE_SLURM_OUTPUT=/work/logs/%j.out"))
        #expect(variables.contains("A=1") && !variables.contains("HOME=/home/a"))
        #expect(failure { _ = try self.spec("-i ../x", shared: []) }.hasPrefix("--input ../x:"))
    }

    @Test func `a job has the client, which supervises it`() throws {
        let spec = try spec("").spec()
        #expect(spec.options.hasClient && spec.isSupervisedJob)
    }

    @Test func `GPUs, whole nodes, arrays and warnings become the task's options`() throws {
        let gpus = try spec("--gres=gpu:a100:2 --cpus-per-gpu 3 --mem-per-gpu 1G")
        #expect(gpus.gpus == 2 && gpus.cpus == 6 && gpus.memory == 2 << 30)
        #expect(gpus.constraints?.contains("gpu=a100") == true)
        let whole = try spec("-p short --exclusive --mem=0")
        #expect(whole.cpus == 8 && whole.memory == 8 << 30)
        #expect(try spec("-w n2").constraints?.first == "@node=n2")
        #expect(try spec("-w n[1-2]").nodes == 2)
        #expect(try spec("-N1 -w n[1-2]").constraints?.first == "@node=n1,n2")
        #expect(try spec("-x n3 --exclusive").cpus == 8)
        #expect(try spec("-x n[2,9]").constraints?.first == "@node!=n2,n9")
        let array = try spec("-a 1-9:2%3 -t 10 --signal=B:USR1@90 --export=NONE,B=2")
        #expect(array.timeoutSeconds == nil, "it may requeue itself, so it keeps its own limit")
        #expect(try array.array?.array().parallelMax == 3)
        let variables = Set(array.environment ?? [])
        let expected = [
            "SLURM_ARRAY_TASK_COUNT=5", "SLURM_ARRAY_TASK_STEP=2", "MAGPIE_SLURM_WARNING=47@510",
            "B=2",
        ]
        #expect(variables.isSuperset(of: expected) && !variables.contains("A=1"))
    }

    @Test(arguments: [
        ("--nodes=4", "fewer than 4 nodes"), ("-N 3-2", "--nodes"), ("--uid 0", "--uid"),
        ("-N2 -n1", "idle"), ("-N2 -a 1-2", "--array"), ("-N3 -c5", "cpu=5"),
        ("--bogus", "--bogus"), ("--me 1", "ambiguous"), ("-t", "--time"),
        ("-t 1.5", "--time"), ("--mem 1.5G", "--mem"), ("--mem 99T", "not available"),
        ("-c 0", "--cpus-per-task"), ("-p none", "invalid partition"), ("-C a|b", "--constraint"),
        ("-N1 -n4 --ntasks-per-node=2", "needs 2 nodes"),
        ("-x n[1-3]", "--exclude"), ("-w n2 -x n2", "--exclude"), ("-x ./hosts", "a file"),
        ("-w n9", "Invalid node name"), ("-p long -w n1", "--nodelist"),
        ("--gres gpu:h100:1", "gpu=h100"), ("-a 0-100001", "100001 members"),
        ("--signal=SEGV", "--signal"), ("-o /etc/passwd/x", "--output"), ("-e /dev/tty", "--error"),
        ("--begin x", "--begin"),
    ])
    func `what cannot be honoured is refused by name`(line: String, words: String) {
        #expect(failure { _ = try spec(line) }.contains(words))
    }

    @Test(arguments: ["after:1+5", "afterburstbuffer:1", "afterok:1?afterok:2", "afterok:1_2"])
    func `a dependency that would mean something else is refused`(text: String) {
        #expect(failure { _ = try JobDependencies(text) }.hasPrefix("--dependency"))
    }

    @Test func `harmless options get one warning`() throws {
        let warning = try arguments("--mail-user=a --mail-user b -A lab -J x").warning
        #expect(warning?.hasSuffix(": --account, --mail-user") == true)
        #expect(try arguments("-J x").warning == nil)
    }

    @Test func `a hold and mail types become the task's options`() throws {
        #expect(try spec("-H").hold == true)
        #expect(try spec("--mail-type=BEGIN,time_limit_80").notify == "start,time-80")
        #expect(try spec("--mail-type=ALL").notify == "start,end,fail,requeue")
    }

    @Test func `a script reads the same however it was saved`() throws {
        let text =
            "#!/bin/sh\n\n# é\n#SBATCH -J 'a b' # name\n#SBATCH --time 5\necho \\n\n#SBATCH -c 2\n"
        let windows = text.replacingOccurrences(of: "\n", with: "\r\n")
        let wide = windows.utf16.flatMap { unit -> [UInt8] in [UInt8(unit & 255), UInt8(unit >> 8)]
        }
        let forms: [[UInt8]] = [
            Array(text.utf8), Array(text.utf8.dropLast()), Array(("\u{FEFF}" + windows).utf8),
            Array(text.replacingOccurrences(of: "\n", with: "\r").utf8),
            [0xFF, 0xFE] + wide,
        ]
        for (position, bytes) in forms.enumerated() {
            let script = try JobScript(bytes: bytes)
            #expect(script.escaped == text.replacingOccurrences(of: "\\", with: "\\\\"))
            let set = try arguments("-t 7").overriding(script.directives(Sbatch.options))
            #expect(set["job-name"] == "a b" && set["time"] == "7" && !set.has("cpus-per-task"))
            #expect(script.warnings.last?.hasPrefix("line 7 is ignored") == true)
            #expect(script.isConverted == (position > 1))
        }
        let latin = try JobScript(bytes: Array("#!/bin/sh\na\rb".utf8) + [0xE9])
        #expect(latin.escaped == "#!/bin/sh\na\rb\\xe9\n")
    }

    @Test func `a script may be as large as its limit`() throws {
        let start = Array("#!/bin/sh\n".utf8)
        let full = start + repeatElement(0x20, count: JobScript.sizeBytesMax - start.count - 1)
        #expect(try JobScript(bytes: full).escaped.utf8.count == JobScript.sizeBytesMax)
        #expect(failure { _ = try JobScript(bytes: full + [0x20]) }.contains("120 KiB"))
    }

    @Test func `lists of hosts are read and written`() throws {
        let names = ["a08", "a09", "a10", "a12", "b", "c9", "c10"]
        #expect(SlurmText.hostList(names.reversed()) == "a[08-10,12],b,c[9-10]")
        #expect(try SlurmText.hosts("a[08-10,12],b,c[9-10]") == names)
        #expect(try SlurmText.hosts("n[1-65536]").count == SlurmText.hostsMax)
        #expect(failure { _ = try SlurmText.hosts("n[0-65536]") }.contains("65536"))
    }

    @Test func `a task is shown in Slurm's words`() throws {
        var task = TaskView(
            id: "01900000-0000-7000-8000-000000013d52", state: "failed", command: [],
            submitted: "2027-01-01T00:00:00.000Z")
        task.labels = [JobLabel.cpus.setting("1"), JobLabel.throttle.setting("2")]
        func shown(_ change: (inout TaskView) -> Void) -> String {
            var changed = task
            change(&changed)
            let job = Job(TaskBrief(changed))
            return "\(job.id) \(job.state.rawValue) \(job.exitText)"
        }
        #expect(shown { $0.exitCode = 3 } == "81234 FAILED 3:0")
        #expect(shown { $0.exitCode = 137 } == "81234 FAILED 0:9")
        #expect(shown { $0.exitCode = 192 } == "81234 CANCELLED 0:0")
        #expect(shown { $0.outOfMemory = true } == "81234 OUT_OF_MEMORY 0:125")
        let limit = OutcomeReason.Cause.timedOut("60 s").message
        #expect(shown { ($0.reason, $0.causes) = (limit, [.timedOut]) } == "81234 TIMEOUT 0:0")
        let rest = Job(
            task: TaskBrief(task), part: .members(MemberIndices(2...9)), state: .pending, run: nil)
        #expect(rest.id == "81234_[2-9%2]")
        let ids = try JobID.list(["81234_[2-9%2],7.batch"])
        #expect(ids.map(\.number) == [81_234, 7] && ids[0].members == MemberIndices(2...9))
        let durations = [3, 1_800, 3_600, 93_840].map { SlurmText.duration($0, isShort: true) }
        #expect(durations == ["0:03", "30:00", "1:00:00", "1-02:04:00"])
    }

    @Test func `scancel does not take an empty value for all jobs`() {
        func refusal(_ words: String...) -> String {
            failure { _ = try Scancel(SlurmArguments(words, Scancel.options)) }
        }
        for name in ["account", "jobname", "name", "nodelist", "partition", "state", "user"] {
            #expect(refusal("--\(name)", "").contains("--\(name) is empty"))
        }
        #expect(refusal("--me", "-n", ",").contains("--name is empty"))
        #expect(refusal("--me", "").contains("Invalid job id"))
        #expect(refusal("--me") == "no failure" && refusal("-n", "a", "7") == "no failure")
    }

    @Test func `scancel says when it cannot select members of an array of run`() throws {
        var task = TaskView(
            id: "01900000-0000-7000-8000-000000013d52", state: "running", command: [], submitted: ""
        )
        let array = #"{"members":5,"chunks":5,"counts":{"queued":4,"running":1}}"#
        task.array = try JSONDecoder().decode(ArrayProgressView.self, from: Data(array.utf8))
        func refusal(_ id: String, _ states: Set<JobState>) throws -> String? {
            var filter = JobFilter()
            (filter.ids, filter.states) = ([try JobID(id)], states)
            return try Scancel(SlurmArguments([id], Scancel.options)).refusal(
                of: TaskBrief(task), filter)
        }
        #expect(try refusal("81234", [.pending])?.hasSuffix("run: scancel 81234") == true)
        #expect(try refusal("81234_3", [.pending, .running])?.contains("\(task.id)_3") == true)
        #expect(try refusal("81234", [.pending, .running]) == nil)
        task.labels = [JobLabel.cpus.setting("1")]
        #expect(try refusal("81234", [.pending]) == nil, "the members of sbatch are jobs")
    }

    @Test(
        .sharesCore,
        arguments: [
            ("-J a", "slurm-5000000.out"), ("-a 1-2", "slurm-5000000_1.out"),
            ("-J a", "result_5000000.csv"), ("-o logs/%x/%A%a", "logs/a/500000012"),
            ("-e logs/%N/run%9j/err", "logs/n1/run005000000/err"),
            ("-a 1-2 -o logs/%j.out", "logs/1015000001.out"),
        ])
    func `a new job does not get the number of an old file`(line: String, file: String) async throws
    {
        let folder = try ScratchFolder([file])
        let used = try UsedJobNumbers(arguments(line), in: folder.path, name: "a", user: nil)
        try await FakeNode.run { _, _ in
            try FakeNode.refusal(404, "not_found")
        } _: { _, connection in
            var numbers = [5_000_000, 6_000_000]
            let id = try await JobID.newTask(avoiding: used, connection) { _ in
                numbers.removeFirst()
            }
            #expect(JobNumber.of(id) == 6_000_000)
        }
        withExtendedLifetime(folder) {}
    }

    @Test func `formats pad, cut and align`() throws {
        let fields: [SlurmField<String>] = [.init("j", "Name", "NAME") { $0 }]
        func line(_ words: String...) throws -> String {
            try SlurmFormat(SlurmArguments(words, Squeue.options), usual: "%j", fields)
                .line(of: "abc")
        }
        #expect(try line("-o", "<%.5j|%5j|%2j\t%j>") == "<  abc|abc  |ab\tabc>")
        #expect(try line("-O", "name:.4|,Name") == " abc|abc                 ")
        #expect(failure { _ = try line("-o", "%z") }.contains("%z"))
    }
}
