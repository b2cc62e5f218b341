import Foundation
import Glibc
import TestSupport
import Testing

/// A Unix user runs job scripts through Slurm's commands, on real daemons that share a folder.
@Suite(
    .sharesCore, .timeLimit(.minutes(30)),
    .skipped(for: TestUser.obstacle))
struct SlurmJobTests {
    private let user = UInt32.random(in: 300_000_000..<400_000_000)
    private let top = "/tmp/magpie-slurm-\(UUID().uuidString.prefix(8))"
    private var home: String { "\(top)/home" }

    private static let script = """
        #!/bin/bash
        #SBATCH --array=1-3%2 --ntasks=1
        #SBATCH --mail-type=END
        srun --label sh -c 'echo $SLURM_ARRAY_TASK_ID $(id -u) $GREETING $PWD $SLURM_JOB_ID'
        [ "$(hostname)" = "$SLURMD_NODENAME" ] && exit $((SLURM_ARRAY_TASK_ID - 1))
        """

    /// Runs a shell script as the user, in the shared folder.
    private func run(_ script: String) async throws -> ProgramResult {
        let start = "cd \(home) && eval \"$(client slurm env --shadow)\" || exit 99\n"
        return try await Program.run(
            "/usr/bin/setpriv",
            [
                "--reuid=\(user)", "--regid=\(user)", "--clear-groups", "/bin/sh", "-c",
                start + script,
            ],
            environment: [
                "MAGPIE_NODE": "unix:\(top)/socket", "HOME": home, "XDG_DATA_HOME": home,
                "XDG_CACHE_HOME": home, "GREETING": "hello",
                "PATH": "\(Program.folder.path):/usr/bin:/bin",
            ])
    }

    @discardableResult
    private func output(_ script: String) async throws -> String {
        let result = try await run(script)
        try #require(result.code == 0, "\(script): \(result.errors)")
        return result.output.trimmingCharacters(in: .newlines)
    }

    @Test func `job scripts run as their submitter, and the commands follow them`() async throws {
        for folder in [home, "\(top)/local"] {
            try FileManager.default.createDirectory(
                atPath: folder, withIntermediateDirectories: true)
            chown(folder, user, user)
        }
        defer { try? FileManager.default.removeItem(atPath: top) }
        try Self.script.replacingOccurrences(of: "\n", with: "\r\n")
            .write(toFile: "\(home)/job.sh", atomically: false, encoding: .utf8)
        let socket = ["--user-group", "\(user)", "--user-socket", "\(top)/socket"]
        try await TestCluster.run(
            of: 2, options: ["--shared-dir", home + "/"], ownOptions: [0: socket]
        ) { _ in
            try await checkArray()
            try await checkSignalsAndCancel()
            try await checkRequeue()
            try await checkNodeNames()
            try await checkMembers()
            try await checkOutsideSharedFolder()
            try await checkSecretsAndLocalLogs()
            try await checkOtherUsersAreRefused()
        }
    }

    private func checkArray() async throws {
        let result = try await run("sbatch --wait --parsable job.sh")
        #expect(result.code == 2 && result.errors.contains("client notify set"), "\(result.errors)")
        let job = result.output.trimmingCharacters(in: .newlines)
        #expect(
            try await output("sacct -nXPj \(job) -o JobID,State,ExitCode")
                == "\(job)_1|COMPLETED|0:0\n\(job)_2|FAILED|1:0\n\(job)_3|FAILED|2:0")
        let raw = try await output("sacct -nXPj \(job)_2 -o JobIDRaw")
        #expect(try await output("cat slurm-\(job)_2.out") == "0: 2 \(user) hello \(home) \(raw)")
        #expect(try await output("client logs \(job)_2") == "0: 2 \(user) hello \(home) \(raw)")
        let mended = try await output(
            "cp job.sh old.sh; sed -i '$s/.*/echo mended/' job.sh; id=$(client retry --current \(job)); "
                + "mv old.sh job.sh; client logs -f $id | grep -c mended")
        #expect(mended == "2")
        #expect(try await output("sinfo -ho '%P %D %N'") == "all* 2 node[1-2]")
        #expect(try await output("sinfo -aho '%P %G %l %p'") == "all* (null) infinite 1")
        #expect(try await run("echo in | srun sh -c 'grep -q in && exit 7'").code == 7)
        #expect(try await run("client run sh job.sh").errors.contains("client slurm sbatch job.sh"))
    }

    private func checkSignalsAndCancel() async throws {
        let job = try await output(
            "sbatch --parsable -o log --wrap 'trap \"echo warned\" USR1; echo up; "
                + "while :; do sleep 1 & wait; done'")
        let child = try await output("sbatch --parsable -d afterok:\(job) --wrap true")
        try await eventually("the job runs, and its child waits") {
            try await run("cat log; squeue --me -ho '%i %t %r'").output
                == "up\n\(child) PD Dependency\n\(job) R None\n"
        }
        try await output("scancel --batch --signal USR1 \(job)")
        try await eventually("the script has the signal") {
            try await output("cat log") == "up\nwarned"
        }
        #expect(try await output("scontrol show job \(job)").contains("StdOut=\(home)/log\n"))
        try await output("scancel \(job)")
        try await eventually("both are canceled") {
            try await output("sacct -nXPj \(job),\(child) -o State") == "CANCELLED\nCANCELLED"
        }
        #expect(try await output("cat log").contains("*** JOB \(job) ON node"))
    }

    private func checkRequeue() async throws {
        let script =
            "[ $SLURM_RESTART_COUNT ] || { scontrol requeue $SLURM_JOB_ID; sleep 600; }; "
            + "echo $SLURM_RESTART_COUNT $(scontrol show job $SLURM_JOB_ID | grep -o Restarts=.)"
        let submit = "sbatch -QW --time 5 -o again --wrap '\(script)'"
        #expect(try await output("\(submit) && cat again") == "1 Restarts=1")
    }

    private func checkNodeNames() async throws {
        for (one, other) in [("node1", "node2"), ("node2", "node1")] {
            #expect(try await output("srun -w \(one) hostname") == one)
            #expect(try await output("srun -x \(one) hostname") == other)
        }
    }

    private func checkMembers() async throws {
        let job = try await output(
            "sbatch --parsable -a 1-5%1 --wrap 'until [ -e go ]; do sleep 0.1; done; "
                + "echo $SLURM_ARRAY_TASK_ID >>ran'")
        try await output("scancel \(job)_2 && scancel '\(job)_[4-5]'")
        let next = try await output("sbatch --parsable -a 1-5 -d aftercorr:\(job) --wrap true")
        // Of the next two jobs, the second waits for the first to start, and then lets it exit.
        let first = try await output(
            "sbatch --parsable --wrap 'until [ -e go ]; do sleep 0.1; done'")
        try await output("sbatch -d after:\(first) --wrap 'touch go'")
        let states = "COMPLETED CANCELLED COMPLETED CANCELLED CANCELLED"
        try await eventually("only the other members have run") {
            try await output("echo $(sacct -nXPj \(job) -o State)") == states
        }
        #expect(try await output("cat ran") == "1\n3")
        try await eventually("only their counterparts have run") {
            try await output("echo $(sacct -nXPj \(next) -o State)") == states
        }
    }

    private func checkOutsideSharedFolder() async throws {
        let enter = "cd \(top)/local && echo sent > in && "
        #expect(try await output(enter + "sbatch -QW -o out --wrap 'cat in' && cat out") == "sent")
        #expect(try await run(enter + "sbatch --wrap true").errors.contains("client cp "))
    }

    private func checkSecretsAndLocalLogs() async throws {
        let submit =
            "MY_TOKEN=t sbatch -QW -o \(top)/local/log --wrap 'echo x$MY_TOKEN; echo e >&2'"
        let read = " 2>said && xargs <\(top)/local/log && grep -c 'MY_TOKEN (may be a secret)' said"
        #expect(try await output(submit + read) == "x e\n1")
    }

    private func checkOtherUsersAreRefused() async throws {
        #expect(try await run("sbatch --uid 0 --wrap id").errors.contains("--uid is not supported"))
        let other = try await run("client run --volume \(home):/h --user 0 id")
        #expect(other.errors.contains("runs as its submitter"))
    }
}
