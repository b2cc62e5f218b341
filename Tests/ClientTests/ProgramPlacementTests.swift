import ControlAPI
import FileTrees
import Foundation
import Model
import TestSupport
import Testing

@testable import Console
@testable import Workspace

/// What the client records and says about a task's programs, in a cluster of both architectures.
@Suite(.sharesCore, .timeLimit(.minutes(30))) struct ProgramPlacementTests {
    private let home: FakeHome
    private let own = Architecture.current
    private let other = Architecture.current.other

    init() throws {
        home = try FakeHome()
        try compile("work/foreign", for: other)
        try home.write("work/job.sh", "#!/bin/sh\n./foreign >out")
        try home.link("work/link", to: "foreign")
    }

    private func compile(_ name: String, for architecture: Architecture) throws {
        try home.write(name)
        let head = [0x7F] + "ELF".utf8 + [UInt8](repeating: 0, count: 14)
        try Data(head + [architecture == .amd64 ? 62 : 183, 0])
            .write(to: URL(filePath: "\(home.path)/\(name)"))
    }

    private func place(
        _ line: String, script: String? = nil, change: (inout SpecView) -> Void = { _ in }
    ) async throws -> (spec: SpecView, notice: String?) {
        let plan = try await home.run("--here \(line)", in: "work")
        var spec = plan.spec
        spec.software = plan.uploads.software.map { SoftwareView($0.software) }
        change(&spec)
        let placement = try ProgramPlacement(
            of: plan.uploads, script: script, offered: Architecture.allCases)
        let notice = try #require(placement).apply(to: &spec)
        return (spec, notice)
    }

    /// What is said once the cluster has given a task its architecture.
    private func notice(_ line: String, on architecture: Architecture?, waits: Bool = false)
        async throws -> String?
    {
        let plan = try await home.run("--here \(line)", in: "work")
        let placement = try #require(
            try ProgramPlacement(of: plan.uploads, script: nil, offered: Architecture.allCases))
        var spec = plan.spec
        _ = placement.apply(to: &spec)
        var task = TaskView(id: "task", state: .queued, command: spec.command, submitted: "")
        task.arch = architecture?.description
        if waits { task.waiting = WaitView(kind: "no_eligible_node", reason: "") }
        return placement.notice(about: task, sentAs: spec)
    }

    @Test func `files that do not fit a task's architecture are named`() async throws {
        #expect(try await notice("make", on: other) == nil)
        #expect(
            try await notice("--arch \(own) ./foreign", on: own)?
                .hasPrefix("foreign is built for \(other), and the task runs on \(own);") == true)
        #expect(try await notice("--arch any make", on: nil)?.contains("may run on \(own)") == true)
        try compile("work/main.o", for: own)
        #expect(try await notice("make", on: own)?.hasPrefix("foreign is built") == true)
        #expect(try await notice("make", on: other)?.hasPrefix("main.o is built") == true)
        #expect(try await notice("./foreign", on: other) == nil)
    }

    @Test func `a build folder for each architecture gets no warning`() async throws {
        try compile("work/native/foreign", for: own)
        for architecture in [own, other, nil] {
            #expect(try await notice("make", on: architecture) == nil)
        }
    }

    @Test func `the files that make a task wait are named`() async throws {
        #expect(try await notice("make", on: other, waits: true) == "foreign is built for \(other)")
    }

    @Test func `the client alone does not bring the environment that it is installed in`()
        async throws
    {
        try home.venv("env")
        try home.write("env/bin/client", "#!/bin/sh")
        #expect(try await place("~/env/bin/client").spec.software?.architecture == "\(own)")
        try home.write("env/bin/magpie", "#!/bin/sh")
        #expect(try await place("~/env/bin/client").spec.software?.architecture == nil)
    }

    @Test(arguments: [
        "./foreign native", "sh -c ./foreign|wc", "sh ~/work/job.sh", "env ~/work/link",
    ])
    func `among programs of both kinds, the one that is run decides`(line: String) async throws {
        try compile("work/native", for: own)
        let (spec, notice) = try await place(line)
        #expect(spec.localPrograms == "\(other)" && notice == nil)
        #expect(try await place("true").spec.localPrograms == nil)
        #expect(try await place("true", script: "srun ./native").spec.localPrograms == "\(own)")
    }

    @Test(
        arguments: [("reads.fastq.gz", "any"), ("tool.tar.gz", nil), ("tool-1.2.zip", nil)]
            as [(String, String?)])
    func `an archive may hold programs`(name: String, expected: String?) async throws {
        try compile("work/native/foreign", for: own)
        try home.write("work/\(name)")
        #expect(try await place("true").spec.localPrograms == expected)
    }

    @Test func `a file that moves a task without being named is named in a notice`() async throws {
        let (spec, notice) = try await place("true")
        #expect(spec.localPrograms == "\(other)")
        #expect(notice?.hasPrefix("foreign is built for \(other)") == true)
        #expect(notice?.hasSuffix("--arch \(own)") == true)
    }

    @Test func `only a named program keeps a step from following its parent`() async throws {
        var parent = DependencyView(task: "parent")
        parent.upload = ""
        for (line, expected) in [("true", "any"), ("./foreign", "\(other)")] {
            let spec = try await place(line) { $0.dependencies = [parent] }.spec
            #expect(spec.localPrograms == expected)
        }
    }

    @Test func `only a named program narrows --arch any`() async throws {
        #expect(try await place("--arch any true").spec.arch == "any")
        let (spec, notice) = try await place("--arch any ./foreign")
        #expect(spec.arch == "\(other)" && notice != nil)
    }

    @Test(arguments: ["--arch any true", "sh ~/work/job.sh"])
    func `an environment that binds a task is named`(line: String) async throws {
        try home.venv("env")
        let (spec, notice) = try await place("--with ~/env \(line)")
        #expect(spec.software?.architecture == "\(own)")
        #expect(notice?.contains("your environment") == true)
    }

    @Test func `a folder of tools has the architecture of its programs`() async throws {
        try home.write("tools/script", "#!/bin/sh")
        #expect(try await place("--with ~/tools true").spec.software?.architecture == nil)
        try compile("tools/tool", for: other)
        #expect(try await place("--with ~/tools true").spec.software?.architecture == "\(other)")
    }

    @Test func `nothing is searched where all nodes are like this machine`() async throws {
        let plan = try await home.plan("--here true", in: "work")
        #expect(try ProgramPlacement(of: plan, script: nil, offered: [own]) == nil)
    }
}
