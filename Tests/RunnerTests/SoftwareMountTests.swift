import Glibc
import Model
import TestSupport
import Testing

@testable import Runner

/// Installed folders are mounted at their original paths, with a private writable layer on top.
@Suite(.sharesCore, .serialized, .needsContainers, .timeLimit(.minutes(30)))
struct SoftwareMountTests {
    private static let tool = """
        mkdir bin; printf '#!/bin/sh\\necho $0\\n' >bin/tool; chmod 700 bin/tool
        """

    private func task(
        _ bench: RunnerBench, _ script: String, at path: String, links: [String: String] = [:]
    ) throws -> TaskSpec {
        var spec = bench.task(script, inputs: try bench.upload("mkdir src; echo own >src/own"))
        var software = TaskSoftware()
        software.folders = [.init(path: path, tree: try bench.upload(Self.tool))]
        software.links = links.sorted(by: <).map { .init(path: $0, target: $1) }
        software.searchPath = [path + "/bin"]
        spec.software = software
        return spec
    }

    @Test(arguments: ["/home/a b/tools", "/usr/local/magpie-test/tools", "/work/src/.venv"])
    func `a folder is writable at its own path, first on the PATH, and no output`(path: String)
        async throws
    {
        try await RunnerBench.run { bench in
            let base = try task(
                bench,
                "tool; [ ! -e '\(path)/new' ] || exit 1; ls /usr/local/bin >/dev/null; "
                    + "if touch '\(path)/new' 2>/dev/null; then echo written; fi",
                at: path)
            var specs = [base, base]
            specs[1].options.isRootReadOnly = true
            if RootlessUser.current?.hasOtherUsers != false {
                specs.append(base)
                specs[2].options.user = "77:88"
                if RootlessUser.current == nil {
                    specs.append(specs[2])
                    specs[3].options.hasUserNamespace = true
                }
            }
            for spec in specs {
                let (_, text, outputs) = try await bench.complete(spec)
                let written = spec.options.isRootReadOnly ? "" : "written\n"
                #expect(text == "\(path)/bin/tool\n\(written)" && outputs.files == nil)
            }
        }
    }

    @Test(arguments: ["/home/ana/project", "/work/ana/project", "/usr/src/magpie-test", "/project"])
    func `the project's own path leads to work`(project: String) async throws {
        try await RunnerBench.run { bench in
            var spec = try task(
                bench, "cat \(project)/src/own; mv \(project)/src/own /work/moved; tool",
                at: project + "/.venv", links: [project: "/work"])
            let (_, text, outputs) = try await bench.complete(spec)
            #expect(text == "own\n\(project)/.venv/bin/tool\n")
            #expect(try bench.listing(outputs.files) == ["moved=own"])
            spec.command = ["tool"]
            #expect(try await bench.complete(spec).text == "\(project)/.venv/bin/tool\n")
        }
    }

    @Test func `a sent folder may lie inside another`() async throws {
        try await RunnerBench.run { bench in
            var nested = try task(bench, "/root/bin/tool; /root/inner/bin/tool", at: "/root")
            let outer = try #require(nested.software?.folders.first)
            nested.software?.folders.append(.init(path: "/root/inner", tree: outer.tree))
            #expect(
                try await bench.complete(nested).text == "/root/bin/tool\n/root/inner/bin/tool\n")
        }
    }

    @Test func `what cannot be put in place fails the task, and says why`() async throws {
        try await RunnerBench.run { bench in
            var lacking = try task(bench, "", at: "/opt/tools")
            lacking.software?.systemFiles = ["/usr/bin/python0"]
            var covered = try task(bench, "", at: "/opt/tools", links: ["/srv/p": "/work"])
            covered.options.tmpfs = [TmpfsMount(target: "/srv")]
            let rows: [(TaskSpec, String)] = [
                (lacking, "needs /usr/bin/python0"), (covered, "would hide the link at /srv/p"),
                (try task(bench, "", at: "/opt/p", links: ["/opt/p": "/proc"]), "cannot mount"),
                (try task(bench, "", at: "/opt/t", links: ["/work/src": "/work"]), "of its own"),
                (try task(bench, "", at: "/work/src/own"), "has a file there"),
                (try task(bench, "", at: "/usr"), "would hide"),
            ]
            for (spec, words) in rows {
                let failure = try await bench.failure(spec)
                #expect(failure.code == 125 && failure.message.contains(words), "\(failure)")
            }
        }
    }

    @Test(arguments: ["/home/a", "/root"])
    func `paths in the submitter's home appear in the task's home`(home: String) async throws {
        try await RunnerBench.run { bench in
            var spec = try task(
                bench, "cd; .cache/tools/bin/tool; mkdir .cache/own; cat p/q/src/own",
                at: "\(home)/.cache/tools")
            (spec.localHome, spec.localPaths) = (home, ["\(home)/p/q"])
            let mayBeOther = RootlessUser.current?.hasOtherUsers != false && home != "/root"
            for user in [nil] + (mayBeOther ? ["77:88"] : []) {
                spec.options.user = user
                spec.command[2] = "set -e; " + spec.command[2]
                #expect(try await bench.complete(spec).1 == ".cache/tools/bin/tool\nown\n")
            }
        }
    }
}
