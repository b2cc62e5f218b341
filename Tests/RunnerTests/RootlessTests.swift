import Glibc
import Model
import TestSupport
import Testing

@testable import OperatingSystem
@testable import Runner
@testable import Stores

/// How a rootless daemon gets subordinate IDs, as far as that can be tested as root.
@Suite(.sharesCore, .timeLimit(.minutes(30))) struct RootlessTests {
    private func map(_ list: String) -> UserMap {
        UserMap(root: 1_000, list: list, owners: ["maria", "1000"])
    }

    private var given: RootlessSetup.Given {
        RootlessSetup.Given(
            user: 1_000, group: 1_001, name: "maria", subordinateUsers: "maria:100000:65536\n",
            subordinateGroups: "1000:200000:65536\n", mappers: ["/m/newuidmap", "/m/newgidmap"])
    }

    @Test func `subordinate ranges are found by user name and by UID`() {
        let found = map("root:1:9\nmaria:100000:10\nmariah:7:7\n1000:300000:5\n")
        #expect(found.words == "0 1000 1 1 100000 10 11 300000 5")
        #expect(found.count == 16)
        #expect(found.contains(0) && found.contains(15) && !found.contains(16))
    }

    @Test(arguments: [
        "maria", "maria:1", "maria:1:2:3", "maria:x:1", "maria:-1:5", "maria:5:0", ":1:1",
        "maria:4294967295:1", "maria:1:18446744073709551615", "maria:18446744073709551615:2",
        "maria:2147483647:2",
    ])
    func `a malformed range maps no IDs`(line: String) {
        #expect(map(line).words == "0 1000 1")
    }

    @Test func `ranges may reach the highest ID, but not pass it`() {
        #expect(map("maria:2147483646:2").count == 3)
        #expect(map("maria:1:2147483647").count == 2_147_483_648)
        // Together the two ranges would exceed the ID space.
        #expect(map("maria:1:2147483647\nmaria:5:1").count == 2_147_483_648)
    }

    @Test func `the number of subordinate ranges is limited`() {
        let most = UserMap.subordinatesMax
        #expect(map(String(repeating: "maria:9:1\n", count: most)).ranges.count == most + 1)
        #expect(map(String(repeating: "maria:9:1\n", count: most + 1)).ranges.count == most + 1)
    }

    @Test func `the kernel's own maps are read`() {
        let map = UserMap(
            text: "         0       1000          1\n         1     100000      65536\nx\n")
        #expect(map.words == "0 1000 1 1 100000 65536")
        #expect(UserMap(text: "0 0 4294967295").contains(.max - 1))
        #expect(!UserMap(text: "0 0 4294967295").contains(.max))
    }

    @Test func `subordinate IDs are mapped with newuidmap and newgidmap`() {
        #expect(given.remedy == nil)
        #expect(
            RootlessSetup.arguments(given) == [
                "--mappers", "/m/newuidmap", "/m/newgidmap", "--own-users",
                "0 1000 1 1 100000 65536", "0 1001 1 1 200000 65536",
            ])
    }

    @Test func `with a prerequisite missing, only root is mapped and a remedy is given`() {
        let alone = ["--own-users", "0 1000 1", "0 1001 1"]
        var poor = given
        poor.mappers = nil
        #expect(RootlessSetup.arguments(poor) == alone)
        #expect(poor.remedy?.contains("uidmap") == true)
        poor = given
        poor.subordinateGroups = ""
        #expect(RootlessSetup.arguments(poor) == alone)
        #expect(
            poor.remedy == "run: echo 'maria:165536:65536' | sudo tee -a /etc/subuid /etc/subgid")
        poor.subordinateGroups = "other:300000:65536\n"
        #expect(poor.remedy?.contains("maria:365536:65536") == true)
        poor = given
        poor.name = nil
        #expect(RootlessSetup.arguments(poor) == alone)
        #expect(poor.remedy?.contains("/etc/passwd") == true)
    }

    @Test func `a failure to create a namespace is explained`() {
        func explain(_ output: String, _ path: String = "", _ value: String = "") -> String {
            RootlessSetup.explain(output) { $0 == path ? value : nil }
        }
        let denied = "magpie-launch: could not create a user namespace: Operation not permitted\n"
        #expect(explain(denied).hasPrefix("magpie-launch: could not create"))
        #expect(explain(denied).hasSuffix("run the daemon as root, or with --no-tasks"))
        #expect(
            explain(denied, "/proc/sys/kernel/unprivileged_userns_clone", "0")
                .contains("only root may create user namespaces"))
        #expect(
            explain(denied, "/proc/sys/kernel/apparmor_restrict_unprivileged_userns", "1")
                .contains("AppArmor"))
        #expect(
            !explain(denied, "/proc/sys/kernel/apparmor_restrict_unprivileged_userns", "0")
                .contains("AppArmor"))
        #expect(
            explain("magpie-launch: could not mount an overlay at /x: Invalid argument").contains(
                "set --data-dir"))
    }

    @Test(arguments: [
        ("user/max_user_namespaces", "0", "sudo sysctl -w user.max_user_namespaces=15000"),
        ("kernel/unprivileged_userns_clone", "0", "sysctl -w kernel.unprivileged_userns_clone=1"),
        ("kernel/apparmor_restrict_unprivileged_userns", "1", " /l flags=(unconfined) { userns, }"),
    ])
    func `a setting that forbids namespaces comes with its command`(
        path: String, value: String, command: String
    ) {
        let text = RootlessSetup.explain("denied", launcher: "/l") {
            $0 == "/proc/sys/\(path)" ? value : nil
        }
        #expect(text.contains(command) && !text.contains("as root"), "\(text)")
    }

    @Test func `one AppArmor profile serves all builds, whatever the home's name`() {
        let commands = ["1", "2"].map {
            RootlessSetup.appArmorCommand(for: "/home/o'b é/.local/lib/magpie/\($0)/magpie-launch")
        }
        #expect(commands[0] == commands[1])
        #expect(commands[0].contains(" /home/o?b???/.local/lib/magpie/**/magpie-launch "))
    }

    @Test func `a rootless node knows which UIDs and GIDs are mapped`() throws {
        let node = RootlessUser(users: map("maria:5:10"), groups: map("maria:5:3"))
        #expect(node.has(ProcessUser(user: 10, group: 3)))
        #expect(!node.has(ProcessUser(user: 11, group: 3)))
        #expect(!node.has(ProcessUser(user: 10, group: 4)))
        #expect(!node.has(ProcessUser(user: 10, group: 3, otherGroups: [1, 4])))
        #expect(node.hasOtherUsers)
        #expect(!RootlessUser(users: map(""), groups: map("maria:5:3")).hasOtherUsers)
        try BundleWriter.checkUser(ProcessUser(user: 11, group: 0), nil)
        #expect(throws: RunnerError.self) {
            try BundleWriter.checkUser(ProcessUser(user: 11, group: 0), node)
        }
    }

    @Test func `what a process uses is read from its status`() throws {
        let fields =
            ["S"] + (4...13).map { "\($0)" } + ["7", "5", "2", "1"]
            + (18...23).map { "\($0)" } + ["300", "25"]
        let status = "42 (a) b) " + fields.joined(separator: " ")
        let usage = try #require(
            ProcessUsage(
                status: status, transfers: "rchar: 9\nread_bytes: 4096\nwrite_bytes: 12\n",
                ticksPerSecond: 100, pageSizeBytes: 4_096))
        #expect(usage.cpuMicroseconds == 150_000)
        #expect(usage.memoryBytes == 300 * 4_096)
        #expect(usage.readBytes == 4_096 && usage.writtenBytes == 12)
        let zombie = status.replacing(") S", with: ") Z")
        for text in [zombie, "", "42 (a", "42 (a) S 1 2"] {
            #expect(
                ProcessUsage(status: text, transfers: "", ticksPerSecond: 100, pageSizeBytes: 1)
                    == nil)
        }
    }

    /// The state in which a previous daemon left a container.
    enum Remains: CaseIterable { case running, exited, halfRemoved, zombie }

    @Test(arguments: Remains.allCases)
    func `a former user namespace is joined only if a container runs`(remains: Remains) throws {
        let run = try TemporaryFolder()
        let zombie = try Invocation(helper: "/bin/true", []).start()
        defer { zombie.wait() }
        #expect(zombie.hasEnded(waits: true))
        var generator = SystemRandomNumberGenerator()
        let task = TaskID(at: WallTime(milliseconds: 0), using: &generator)
        let id = ContainerID(task: task, token: .zero)
        let bundle = "\(run.path)/bundles/\(id)" + (remains == .halfRemoved ? ".removed" : "")
        for directory in [bundle, "\(run.path)/exits"] { try Files.makeDirectory(directory) }
        let monitor = remains == .zombie ? zombie.id : getpid()
        try Files.write(Array("\(monitor)".utf8), to: "\(bundle)/conmon.pid")
        if remains == .exited { try Files.write([], to: "\(run.path)/exits/\(id)") }
        try RootlessUser.leaveMark(in: run.path)
        let words = withExtendedLifetime(run) { RootlessUser.joining(run.path) }
        #expect(words.prefix(2) == (remains == .running ? ["--join", "\(monitor)"] : []))
    }
}
