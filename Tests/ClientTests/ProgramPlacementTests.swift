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
    private let other: Architecture = Architecture.current == .amd64 ? .arm64 : .amd64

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

    @Test func `a file that moves a task without being named is named in a notice`() async throws {
        let (spec, notice) = try await place("true")
        #expect(spec.localPrograms == "\(other)")
        #expect(notice?.hasPrefix("foreign is built for \(other)") == true)
        #expect(notice?.hasSuffix("--arch \(own)") == true)
    }

    @Test func `only a named program keeps a step from following its parent`() async throws {
        var parent = DependencyView(task: "parent")
        parent.upload = ""
        #expect(try await place("true") { $0.dependencies = [parent] }.spec.localPrograms == nil)
        #expect(
            try await place("./foreign") { $0.dependencies = [parent] }.spec.localPrograms != nil)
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
