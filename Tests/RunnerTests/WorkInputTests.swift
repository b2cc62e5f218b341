import FileTrees
import Foundation
import Glibc
import Model
import TestSupport
import Testing

@testable import Runner

/// What a task finds in `/work`, and how creating its container can fail.
@Suite(.sharesCore, .serialized, .needsContainers, .timeLimit(.minutes(30)))
struct WorkInputTests {
    private static let job = #"printf '#!/bin/sh\necho sent $PWD\n' >job; chmod 755 job"#

    @Test func `the files belong to the task's user, who can write among them`() async throws {
        try await RunnerBench.run { bench in
            let base = bench.task(
                "pwd; stat -c %u:%g . d d/f l | uniq; echo b >>d/f; echo c >new",
                inputs: try bench.upload("mkdir -m 700 d; echo a >d/f; ln -s d/f l; echo k >kept"))
            var rows = [(spec: base, owner: "0:0")]
            func add(_ spec: TaskSpec, _ owner: String, _ change: (inout ContainerOptions) -> Void)
            {
                var spec = spec
                change(&spec.options)
                rows.append((spec, owner))
            }
            add(base, "0:0") { $0.isRootReadOnly = true }
            let image = try await bench.inImage(base, #","User":"fox""#)
            if RootlessUser.current?.hasOtherUsers != false {
                add(base, "77:88") { $0.user = "77:88" }
                add(image, "4242:4343") { _ in }
            }
            if RootlessUser.current == nil {
                add(base, "0:0") { $0.hasUserNamespace = true }
                add(image, "4242:4343") { $0.hasUserNamespace = true }
            }
            for row in rows {
                let (_, text, outputs) = try await bench.complete(row.spec)
                #expect(text == "/work\n\(row.owner)\n")
                #expect(try bench.listing(outputs.files) == ["d/", "d/f=ab", "new=c"])
            }
        }
    }

    @Test func `mounts below work are usable and no outputs, and none may hide it`() async throws {
        try await RunnerBench.run { bench in
            let source = bench.folder + "/allowed"
            try Files.makeDirectory(source, mode: 0o755)
            chmod(source, 0o777)
            var spec = bench.task(
                "pwd; echo v >../a/v/f; echo t >../b/t/f; echo o >../a/own",
                inputs: try bench.upload("ln -s . self"))
            if RootlessUser.current?.hasOtherUsers != false { spec.options.user = "77" }
            spec.workingDirectory = "/work/start"
            spec.volumes = [VolumeMount(source: source, target: "/work/a/v", isReadOnly: false)]
            spec.options.tmpfs = [TmpfsMount(target: "/work/self/b/t")]
            let (_, text, outputs) = try await bench.complete(spec)
            #expect(text == "/work/start\n" && Files.text(source + "/f") == "v")
            #expect(try bench.listing(outputs.files) == ["a/", "a/own=o", "start/"])
            for target in ["/work", "/work/self"] {
                spec.options.tmpfs = [TmpfsMount(target: target)]
                let failure = try await bench.failure(spec)
                #expect(failure.code == 125 && failure.message.contains("would hide"))
            }
        }
    }

    @Test func `a program among the files that cannot run says why`() async throws {
        try await RunnerBench.run { bench in
            let inputs = try bench.upload(
                #"""
                printf '#!/bin/sh\r\n' >dos; printf '#!/usr/bin/env sh\r\n' >env
                printf '#!/bin/none\n' >lost; chmod 755 *; printf '#!/bin/sh\n' >plain
                """#)
            let rows: [(String, Int32, String)] = [
                ("./none", 127, "not found"), ("./plain", 126, "no execute permission"),
                ("./dos", 126, "CRLF"), ("./env", 126, "CRLF"), ("./lost", 126, "/bin/none"),
            ]
            for (program, code, words) in rows {
                var spec = bench.task("", inputs: inputs, downloads: ["*"])
                spec.command = [program]
                let id = bench.newID()
                let end = try await bench.finish(id, spec)
                guard case .failed(let failure) = end else { throw RunnerError("\(end)") }
                #expect(failure.code == code && failure.message.contains(words), "\(failure)")
                #expect(try await bench.storeOutputs(id, spec.files).isEmpty)
            }
        }
    }

    @Test func `a program that was sent along runs only if the container lacks it`() async throws {
        try await RunnerBench.run { bench in
            var base = bench.task("")
            base.files = TaskFiles(inputs: try bench.upload(Self.job), fallbackProgram: "job")
            var elsewhere = base
            elsewhere.workingDirectory = "/tmp"
            let image = try await bench.inImage(base, "")
            let shell = try await bench.inImage(base, #","Entrypoint":["sh"]"#)
            let rows: [(TaskSpec, String, String)] = [
                (base, "./job", "./job: sent /work"), (base, "../x/job", "/work/job: sent /work"),
                (base, "./tmp", "/work/job: sent /work"), (base, "./bin/pwd", "./bin/pwd: /"),
                (elsewhere, "./job", "/work/job: sent /tmp"),
                (image, "./server", "./server: image /app"), (image, "./job", "./job: sent /work"),
                (shell, "./server", "./server: image /app"), (shell, "./job", "./job: sent /work"),
            ]
            for (var spec, word, expected) in rows {
                spec.command = [word]
                let (id, text, outputs) = try await bench.complete(spec)
                let config = Data(Files.read(bench.paths(id).bundle + "/config.json") ?? [])
                let document = try JSONSerialization.jsonObject(with: config) as? [String: Any]
                let arguments = (document?["process"] as? [String: Any])?["args"] as? [String]
                #expect("\(arguments?.last ?? ""): \(text)" == expected + "\n")
                #expect(outputs.files == nil && outputs.failure == nil)
                #expect(Files.exists(bench.paths(id).work.root) == expected.contains("sent"))
            }
        }
    }

    @Test func `parents' outputs take their names before the inputs, and are not outputs again`()
        async throws
    {
        try await RunnerBench.run { bench in
            let parts = try ["echo 1 | tee a >out/f", "echo 2 | tee b out/f >out/g", "echo 3 >c"]
                .map {
                    OutputPart(tree: try bench.upload("mkdir out; \($0)").digest)
                }
            var spec = bench.task(
                "grep -r . | sort; echo n >out/new", inputs: try bench.upload("echo 0 | tee a >own")
            )
            if RootlessUser.current?.hasOtherUsers != false { spec.options.user = "77:88" }
            // A task normally gets no input files if the container already has its
            // `fallbackProgram`. A task that imports a parent's outputs must get its files anyway.
            spec.files?.fallbackProgram = "sh"
            let parent = bench.newID().task
            spec.files?.imports = [
                ImportedFiles(parent: parent, parts: [parts[0]], path: ""),
                ImportedFiles(parent: parent, parts: [], path: ""),
                ImportedFiles(parent: parent, parts: Array(parts[1...]), path: "out/f"),
            ]
            let (_, text, outputs) = try await bench.complete(spec)
            let copy = "out/f.task-" + parent.description.suffix(12)
            #expect(text == "a:1\n\(copy):1\nout/f:2\nown:0\n")
            #expect(outputs.inputNotice?.contains("kept as '\(copy)'") == true)
            #expect(outputs.inputNotice?.contains("replaced the uploaded 'a'") == true)
            #expect(try bench.listing(outputs.files) == ["out/", "out/new=n"])
            spec.files?.imports[2].path = "out/none"
            let failure = try await bench.failure(spec)
            let words = "'out/none' is not among the outputs of task \(parent)"
            #expect(failure.code == 125 && failure.message.hasPrefix(words))
        }
    }

    @Test func `inputs that are missing or do not fit are declined, but not for ever`() async throws
    {
        try await RunnerBench.onDisk(with: "size=80m") { disk in
            try await RunnerBench.run(in: disk) { bench in
                let absent = FileTree(digest: BlobDigest(hashing: [1]), sizeBytes: 1, entryCount: 1)
                let large = try bench.upload("truncate -s 20M large")
                for (inputs, words) in [(absent, "unpack"), (large, "not enough disk space")] {
                    let task = bench.newID().task
                    for count in 1...WorkInputs.refusalsMax {
                        let id = ContainerID(task: task, token: bench.newID().token)
                        let end = try await bench.finish(id, bench.task("", inputs: inputs))
                        let kind = count < WorkInputs.refusalsMax ? "declined" : "failed"
                        #expect("\(end)".hasPrefix(kind) && "\(end)".contains(words), "\(end)")
                    }
                }
            }
        }
    }

    @Test func `a kill abandons the unpacking`() async throws {
        try await RunnerBench.run { bench in
            let spec = bench.task("", inputs: try bench.upload("touch a b"))
            let id = bench.newID()
            let queue = bench.table.queue(of: id)
            queue.suspend()
            bench.runner.perform(id, .create(spec))
            bench.runner.perform(id, .kill)
            // Storing the outputs must return even though the container's creation hangs.
            let outputs = try? await bench.storeOutputs(id, spec.files)
            queue.resume()
            #expect(outputs?.isEmpty == true)
            #expect("\(try await bench.end(of: id))".contains("being unpacked"))
            #expect(Files.names(in: bench.paths(id).work.root).isEmpty)
        }
    }
}
