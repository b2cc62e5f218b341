import ArgumentParser
import ControlAPI
import Foundation
import NIOHTTP1
import TestSupport
import Testing

@testable import APIClient
@testable import Client
@testable import Console
@testable import Submission
@testable import Workspace

/// The client's hints for users who type commands or flags from other tools.
@Suite(.sharesCore, .timeLimit(.minutes(30))) struct AdviceTests {
    @Test(arguments: [
        ("--mem 4G", "use --memory 4G"), ("--mem=4000", "use --memory 4000M"),
        ("-m 1g", "use --memory 1g"), ("--mem-per-cpu 1G", "for the whole task"),
        ("--time 30", "use --timeout 30m"), ("--time=1:00:00", "use --timeout 1:00:00"),
        ("--gres gpu:a100:2", "use --gpus 2"), ("--gres=gpu", "use --gpus 1"),
        ("--gres lic:2", "use --resource"), ("--cpus-per-task 4", "use --cpus 4"),
        ("-c4", "use --cpus 4"), ("--job-name a", "use --name"), ("--rm", "omit it"),
        ("--dependency=afterok:1", "--after-any"), ("--expose 80", "--publish"),
        ("--memroy 1G", "did you mean --memory?"), ("--cpu 2", "did you mean --cpus?"),
        ("--env_file a", "did you mean --env-file?"), ("--prio 1", "did you mean --priority?"),
        ("--bogus", "client run -- --bogus"), ("--=", "client run -- --="),
    ])
    func `an unknown option of run gets the option that is meant`(options: String, advice: String)
        throws
    {
        let run = try RunCommand.parse(options.components(separatedBy: " ") + ["x"])
        let failure = #expect(throws: ClientFailure.self) { try run.request().checkedSpec() }
        #expect(failure?.message.contains(advice) == true, "\(failure?.message ?? "")")
        #expect(failure?.code == 125)
    }

    @Test func `no command is advised an option that it lacks`() {
        #expect(UnknownOption(["--mem", "4G"], of: ExecCommand.self).advice == nil)
        #expect(UnknownOption(["--interactive"], of: ExecCommand.self).advice == "use --stdin")
        #expect(UnknownOption(["--timezone"], of: ScheduleAddCommand.self).advice == "use --tz")
        #expect(UnknownOption(["--timezone"], of: RunCommand.self).advice != "use --tz")
    }

    @Test(
        arguments: [
            ("squeue -u a", "client list"), ("sbatch job.sh", "client slurm sbatch"),
            ("cancle 1", "client cancel"),
            ("schedule pasue a", "client schedule pause"), ("join a:1", "daemon join"),
            ("updat x --memory 1G", "client update"),
            ("amend x --memory 1G", "no such command: amend; see: client --help"),
            ("data frob --all", "no such command: data frob; see: client data --help"),
            ("help frob", nil), ("status a b", nil), ("list -o xml", nil),
        ] as [(String, String?)])
    func `an unknown command gets the command that is meant`(line: String, meant: String?) {
        let advice = UnknownCommand.advice(
            for: line.components(separatedBy: " "), of: ClientCommand.self)
        #expect(advice?.components(separatedBy: "did you mean: ").last == meant)
    }

    @Test func `only a timeout that Slurm would read as minutes gets a notice`() {
        #expect(LifetimeArguments.notice(forTimeout: "10")?.contains("write 10m") == true)
        for text in [nil, "10s", "10m", "10:00", "0.5", "7200"] {
            #expect(LifetimeArguments.notice(forTimeout: text) == nil)
        }
    }

    @Test(arguments: [
        ("30 2 * * * /bin/backup -v", "add n --cron '30 2 * * *' /bin/backup -v"),
        ("@daily root run-parts /etc/daily", "add n --cron @daily run-parts /etc/daily"),
        ("*/5 * * * * date >>log", "add n --cron '*/5 * * * *' sh -c 'date >>log'"),
    ])
    func `a whole crontab line gets the command line that adds it`(line: String, meant: String)
        throws
    {
        let add = try ScheduleAddCommand.parse(["--name=n", "--cron", line])
        let failure = #expect(throws: ClientFailure.self) { try add.request(zone: "UTC") }
        #expect(failure?.message.hasSuffix(meant) == true, "\(failure?.message ?? "")")
    }

    @Test func `without a daemon on this machine, a saved login is named`() async throws {
        let folder = "\(NSTemporaryDirectory())magpie-\(UUID().uuidString.prefix(8))"
        defer { try? FileManager.default.removeItem(atPath: folder) }
        let environment = ["XDG_CONFIG_HOME": folder, "MAGPIE_DATA_DIR": folder]
        func remedy(_ node: String? = nil) async -> String {
            let failure = await #expect(throws: Unreachable.self) {
                try await Connection(node, environment: environment).ask(.GET, APIPaths.tasks)
            }
            return failure?.remedy ?? ""
        }
        #expect(await remedy().contains("daemon start"))
        try LoginStore(environment).set(Login(token: "t"), for: "127.0.0.1:1")
        #expect(await remedy().hasSuffix("export MAGPIE_NODE=127.0.0.1:1"))
        #expect(await remedy("unix:\(folder)/api.sock").contains("daemon start"))
    }
}
