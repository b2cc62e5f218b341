import StateLiterals
import ControlAPI
import Foundation
import Secrets
import Testing

@testable import APIClient
@testable import Client
@testable import Console
@testable import JobRuntime
@testable import Setup
@testable import Submission
@testable import Workspace

private func refusal(_ body: () throws -> Any) -> String {
    do { return "accepted: \(try body())" } catch {
        return (error as? ClientFailure)?.message ?? ""
    }
}

@Suite struct ClusterFileTests {
    private static let text = """
        # The lab
        hosts = [
          "gpu1.lab",  # first
          'ann@gpu2:2222',
        ]
        [options]
        cpus = 8
        label = ["zone=a", "note=\\u00E9#1"]
        [host.gpu2]
        cpus = 0.5
        label = []
        [host."gpu1.lab"]
        no-tasks = true
        """

    private func spec(_ text: String, as encoding: String.Encoding = .utf8) throws -> ClusterSpec {
        let bytes = Array(try #require(text.data(using: encoding)))
        return try ClusterSpec(TextFile(bytes: bytes), path: "c")
    }

    @Test(arguments: ["\n", "\r\n", "\r", " \t\n\n\u{A0}"], [String.Encoding.utf8, .utf16])
    func `a file reads the same however it was saved`(end: String, encoding: String.Encoding) throws
    {
        let spec = try spec(Self.text.replacing("\n", with: end), as: encoding)
        #expect(spec.hosts.map(\.description) == ["gpu1.lab", "ann@gpu2:2222"])
        let expected: [HostOptions] = [
            ["cpus": ["8"], "label": ["zone=a", "note=é#1"], "no-tasks": ["true"]],
            ["cpus": ["0.5"], "label": []],
        ]
        #expect(spec.hosts.map(spec.options) == expected)
    }

    @Test(arguments: [
        "hosts = [a,\n'b;c']", "hosts = [a,\na]", "hosts = [a]\ncpus = 1", "hosts = [a]\n[host.b]",
        "hosts = [a]\nhosts = [b]", "\nhosts = [a\n[options]", "\nhosts = \"a", "\nhosts = a b",
        "\nrootless = maybe", "\n[[host]]", "\noptions = {cpus = 1}", "[options]\ncpus =",
    ])
    func `an error names its line`(text: String) {
        #expect(refusal { try spec(text) }.hasPrefix("c, line 2: "))
    }

    @Test func `a file with any one character missing is read, or refused with a line`() {
        for index in Self.text.indices {
            let text = String(Self.text[..<index] + Self.text[index...].dropFirst())
            let outcome = refusal { try spec(text).hosts }
            #expect(outcome.hasPrefix("accepted") || outcome.hasPrefix("c, line"))
        }
    }

    @Test func `the command line overrides the common options, but not a host's own`() throws {
        var spec = try spec(Self.text)
        spec.add(assignments: ["cpus=4", "memory=", "name=x"])
        #expect(spec.hosts.map { spec.options(of: $0)["cpus"] } == [["4"], ["0.5"]])
        #expect(spec.options(of: spec.hosts[0])["memory"] == [])
        #expect(refusal { try spec.check { _ in nil } }.contains("each host needs its own name"))
    }
}

@Suite struct ClusterPlanTests {
    private let empty = HostState.inspected(HostReport())

    private func member(_ id: String, _ change: (inout HostReport) -> Void = { _ in }) -> HostState
    {
        var report = HostReport()
        (report.cluster, report.nodeID, report.isCurrent) = ("c", id, true)
        report.members = ["a", "b"].map {
            NodeView(
                id: $0, name: $0, address: "", state: "alive", eligible: true, voter: true,
                leader: false, running: 0, cpus: 1, memory: 1, load: 0, incarnation: 0, version: "",
                labels: [])
        }
        change(&report)
        return .inspected(report)
    }

    private func steps(_ hosts: HostState..., saved: [HostState] = [], isSeparate: Bool = false)
        throws -> [ClusterPlan.Step]
    {
        try ClusterPlan(
            hosts.map { ("h", $0) }, others: saved.map { ("s", $0) },
            build: #require(BuildStamp(line: "0.4.0 100 ab")), isSeparate: isSeparate
        ).steps
    }

    @Test func `a cluster is bootstrapped only if no host can have one`() throws {
        #expect(try steps(.unfit("old"), empty, empty) == [.skip("old"), .bootstrap, .join])
        #expect(refusal { try steps(empty, .unknown("down")) }.contains("no new cluster"))
        #expect(refusal { try steps(empty, saved: [.unknown("down")]) }.contains("saved cluster"))
        #expect(try steps(empty, saved: [member("a")]) == [.join])
        #expect(try steps(empty, member("a") { $0.obstacle = "x" }) == [.join, .skip("x")])
        let neighbour = member("a") { ($0.cluster, $0.otherNodes) = (nil, ["gpu9"]) }
        #expect(refusal { try steps(neighbour) }.contains("gpu9"))
        #expect(try steps(neighbour, isSeparate: true) == [.bootstrap])
    }

    @Test func `a member is touched only if it is down or differs`() throws {
        #expect(try steps(member("a"), .unknown("x"), empty) == [.keep, .skip("x"), .join])
        #expect(try steps(member("a") { $0.members = [] }) == [.start])
        #expect(try steps(member("a") { $0.isCurrent = false }) == [.restart])
        #expect(try steps(member("a") { $0.changes = ["cpus": []] }) == [.restart])
    }

    @Test func `two clusters, or one node on two hosts, end the run`() {
        let outsider = member("b") { $0.cluster = "d" }
        #expect(refusal { try steps(member("a"), outsider) }.contains("different clusters"))
        #expect(refusal { try steps(member("a"), member("a")) }.contains("the same node"))
    }

    @Test(arguments: [
        ("0.4.0 101 00", true), ("0.10.0", true), ("0.4.0 100 ff", false), ("0.3.0 999 00", false),
    ])
    func `an older build is refused`(line: String, isRefused: Bool) {
        let host = member("a") { $0.build = BuildStamp(line: line) }
        #expect(refusal { try steps(host) }.contains("newer than") == isRefused)
    }

    /// A member that runs `version`, and sees "a" and "b" running it.
    private func running(
        _ id: String, _ version: String, _ change: (inout HostReport) -> Void = { _ in }
    )
        -> HostState
    {
        member(id) { report in
            (report.isRunning, report.isCurrent) = (true, version == "0.4.0")
            report.build = BuildStamp(line: version)
            for index in report.members.indices { report.members[index].version = version }
            change(&report)
        }
    }

    private func stopped(_ id: String) -> HostState {
        member(id) { ($0.members, $0.build) = ([], BuildStamp(line: "0.2.0")) }
    }

    @Test func `all nodes stop first only if one is more than a release behind`() throws {
        #expect(try steps(running("a", "0.3.0"), running("b", "0.3.0")) == [.restart, .restart])
        #expect(
            try steps(running("a", "0.2.0"), running("b", "0.2.0"), empty) == [.leap, .leap, .join])
        #expect(try steps(running("a", "0.3.0"), running("b", "0.1.0")) == [.leap, .leap])
        let hung = running("b", "0.2.0") { ($0.members, $0.build) = ([], nil) }
        #expect(try steps(running("a", "0.3.0"), hung) == [.leap, .leap])
    }

    @Test func `an interrupted stop of all nodes goes on, and spares the upgraded ones`() throws {
        #expect(try steps(stopped("a"), running("b", "0.2.0")) == [.start, .leap])
        #expect(try steps(stopped("a"), stopped("b")) == [.start, .start])
        #expect(try steps(running("a", "0.4.0"), stopped("b")) == [.keep, .start])
        #expect(try steps(running("a", "0.4.0"), running("b", "0.2.0")) == [.keep, .leap])
        #expect(try steps(running("a", "0.4.0"), saved: [running("b", "0.2.0")]) == [.keep])
    }

    @Test func `no node stops while an old one would go on`() throws {
        let (old, other) = (running("a", "0.2.0"), running("b", "0.2.0"))
        #expect(refusal { try steps(old) }.contains("cannot upgrade b;"))
        #expect(refusal { try steps(old, .unknown("no route")) }.hasSuffix("h: no route"))
        #expect(refusal { try steps(old, saved: [other]) }.contains("cannot upgrade s;"))
        #expect(refusal { try steps(empty, saved: [old, other]) }.contains("must stop first"))
        let full = running("b", "0.2.0") { $0.obstacle = "full" }
        #expect(refusal { try steps(old, full) }.contains("cannot upgrade h (full);"))
        let recent = running("a", "0.3.0") { $0.members[1].version = "0.2.0" }
        #expect(refusal { try steps(recent) }.contains("cannot upgrade b;"))
        let bereft = running("a", "0.2.0") { $0.members[1].state = .dead }
        #expect(try steps(bereft, .unknown("down")) == [.leap, .skip("down")])
    }

    private func host(
        _ id: String, of login: String, users: [String]? = nil, isNew: Bool = false,
        _ change: (inout HostReport) -> Void = { _ in }
    ) throws -> RootlessOwners.Host {
        var report = try #require(isNew ? HostReport() : member(id).report)
        report.users = users
        change(&report)
        return .init(name: "\(login)@\(id)", login: login, isRoot: users != nil, report: report)
    }

    @Test func `a person is not admitted unasked beside someone's rootless node`() throws {
        let door = try host("a", of: "ops", users: ["ops"])
        let mixed = RootlessOwners(hosts: [door, try host("b", of: "ann")])
        for person in ["bob", "ann"] {
            #expect(mixed.exposure(admitting: person)?.text.hasPrefix("ann (rootless") == true)
        }
        #expect(mixed.exposure(admitting: "ops") == nil)
        let own = RootlessOwners(hosts: [door, try host("b", of: "ops")])
        #expect(own.exposure(admitting: "bob") == nil)
        let partial = RootlessOwners(hosts: [door]).exposure(admitting: "bob")
        #expect(partial?.text.hasPrefix("the owner of the node b") == true)
        let former = try host("a", of: "ops", users: []) { $0.members[1].state = .evicted }
        #expect(
            RootlessOwners(hosts: [former, try host("b", of: "ann")]).exposure(admitting: "bob")
                == nil)
    }

    @Test func `up is refused only where it mixes users and rootless nodes anew`() throws {
        func exposure(_ hosts: RootlessOwners.Host...) -> String? {
            RootlessOwners(hosts: hosts).exposureByUp?.text
        }
        let (alone, shared) = (
            try host("a", of: "ops", users: ["ops"]),
            try host("a", of: "ops", users: ["ops", "bob"])
        )
        let (joiner, present) = (try host("b", of: "ann", isNew: true), try host("b", of: "ann"))
        #expect(exposure(alone, joiner) == nil && exposure(shared, present) == nil)
        #expect(exposure(shared, joiner)?.hasSuffix("such as bob") == true)
        #expect(
            exposure(shared, present, try host("c", of: "ops", users: ["bob"], isNew: true)) == nil)
        #expect(
            exposure(alone, present, try host("c", of: "ops", users: ["bob"], isNew: true)) != nil)
        let regrouped = try host("a", of: "ops", users: []) {
            $0.changes = ["user-group": ["staff"]]
        }
        #expect(exposure(regrouped, present)?.hasSuffix("such as the group staff") == true)
    }

    @Test func `a node leaves only if others go on`() {
        let reports = [member("a"), member("b")].compactMap(\.report)
        #expect(ClusterPlan.leaves(reports[0], among: [reports[0]]))
        #expect(!ClusterPlan.leaves(reports[0], among: reports))
        #expect(!ClusterPlan.leaves(reports[0], among: [reports[0]], silentCount: 1))
    }

    @Test func `a host's system and nodes decide what it gets`() {
        let fits = ["glibc 2.34", "glibc 2.4", ""].map {
            HostFacts(["system=Linux x86_64", "libc=\($0)"]).obstacle == nil
        }
        #expect(fits == [true, false, false])
        let systems = ["Linux aarch64", "Linux riscv64", "Darwin arm64"].map {
            HostFacts(["system=\($0)", "libc=glibc 2.39"]).obstacle == nil
        }
        #expect(systems == [true, false, false])
        let rights = ["uid=0", "uid=7", "own-node=yes", "root-node=yes"].map {
            HostFacts([$0]).rights(wantsRootless: false, isForNewNode: true)
        }
        #expect(rights == [.root, .sudo(required: false), .rootless, .sudo(required: true)])
        #expect(BuildStamp(line: "0.4.0 1 $(a)") == nil)
    }
}

@Suite struct InheritedOptionsTests {
    @Test func `a new host gets what all members allow, unless it is told otherwise`() throws {
        var (first, joiner) = (HostReport(), HostReport())
        first.cluster = "c"
        first.options = [
            "allow-host-network": ["true"], "allow-volume": ["/a"], "retain": ["2d"],
            "log-max": ["1M"], "shared-dir": ["/home"], "cpus": ["4"],
        ]
        var second = first
        second.options?["allow-volume"] = nil
        joiner.options = ["retain": ["1d"]]
        var spec = ClusterSpec()
        spec.add(assignments: ["log-max="])
        let host = try SSHHost("new")
        spec.add(defaults: InheritedOptions.among([joiner, first, second], for: joiner), for: host)
        #expect(spec.options(of: host) == ["allow-host-network": ["true"], "log-max": []])
    }
}
