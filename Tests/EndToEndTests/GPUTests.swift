import Foundation
import TestSupport
import Testing

/// GPUs through real daemons; `/dev/zero` and `/dev/full` stand in for them.
@Suite(.sharesCore, .timeLimit(.minutes(30)), .needsContainers)
struct GPUTests {
    /// Writes a CDI spec that lists `gpus` in index order, encoded as Windows would (UTF-16, CRLF).
    private func writeSpec(_ gpus: [String], in folder: URL) throws {
        let devices = gpus.enumerated().map { index, gpu in
            "- name: '\(index)'\r\n  containerEdits:\r\n    additionalGids: [44]\r\n"
                + "    deviceNodes: [{path: /dev/gpu-\(gpu), hostPath: /dev/\(gpu)}]\r\n"
        }
        let text = "cdiVersion: 0.7.0\r\nkind: example.com/gpu\r\ndevices:\r\n" + devices.joined()
        try text.data(using: .utf16)?.write(to: folder.appendingPathComponent("gpu.yaml"))
    }

    @Test func `a running daemon picks up changes to its CDI specs`() async throws {
        let folder = FileManager.default.temporaryDirectory
            .appendingPathComponent("magpie-cdi-\(UUID().uuidString)")
        defer { try? FileManager.default.removeItem(at: folder) }
        try await TestCluster.run(of: 1, options: ["--cdi-dir", folder.path]) { cluster in
            let node = cluster.nodes[0]
            let holder = try await node.client(
                "run", "-d", "--gpus", "1", "--on-partition", "wait", "sleep", "300"
            ).output.trimmingCharacters(in: .newlines)
            try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
            try writeSpec(["zero"], in: folder)
            try await eventually("the waiting task has the new GPU") {
                try await cluster.tasks(seenBy: node).first?.state == "running"
            }
            // The running task's GPU changes its index from 0 to 1.
            try writeSpec(["full", "zero"], in: folder)
            let list = ["sh", "-c", "echo /dev/gpu* $OMP_NUM_THREADS"]
            let members = try await node.client(
                ["run", "--gpus", "1", "--cpus", "1", "--array", "1-2", "--chunk", "2"] + list)
            let lines = members.output.split(separator: "\n")
            #expect(lines.count { $0.hasSuffix("/dev/gpu-full 1") } == 2, "\(members.output)")
            #expect(try await node.client(["exec", holder] + list).output == "/dev/gpu-zero\n")
            #expect(try await node.client("nodes").output.contains("/2"))
            #expect(try await node.client("cancel", holder).code == 0)
            let broken = """
                {cdiVersion: 0.7.0, kind: example.com/gpu, devices: [{name: broken, containerEdits: {
                  deviceNodes: [{path: /dev/gpu, hostPath: /dev/null}],
                  hooks: [{hookName: createContainer, path: /bin/false}]}}]}
                """
            try Data(broken.utf8).write(to: folder.appendingPathComponent("gpu.yaml"))
            try await eventually("one GPU is left") {
                try await node.client("nodes").output.contains("gpu=0/1")
            }
            let stuck = try await node.client("run", "-d", "--gpus", "1", "true")
                .output.trimmingCharacters(in: .newlines)
            try await eventually("the hook is named") {
                try await node.client("why", stuck).output.contains("/bin/false")
            }
            #expect(try await node.client("cancel", stuck).code == 0)
        }
    }

    @Test func `tasks keep their own GPUs through a crash of the daemon`() async throws {
        let folder = FileManager.default.temporaryDirectory
            .appendingPathComponent("magpie-cdi-\(UUID().uuidString)")
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: folder) }
        try writeSpec(["zero", "full"], in: folder)
        try Data("{".utf8).write(to: folder.appendingPathComponent("broken.json"))
        let options = ["--cdi-dir", folder.path, "--resource", "licence=1"]
        let check = ["doctor", "--data-dir", folder.path + "/none"]
        let doctor = try await Program.run("daemon", check + options).output
        #expect(doctor.contains("2 offered: example.com/gpu=0, example.com/gpu=1"), "\(doctor)")
        #expect(doctor.contains("skipped the CDI spec \(folder.path)/broken.json"))
        try await TestCluster.run(of: 1, options: options) { cluster in
            let node = cluster.nodes[0]
            let list = ["sh", "-c", "echo /dev/gpu* $(id -G)"]
            func submit(_ flags: String...) async throws -> (id: String, warning: String) {
                let result = try await node.client(["run", "-d"] + flags + ["sleep", "300"])
                return (result.output.trimmingCharacters(in: .newlines), result.errors)
            }
            // With `--on-partition wait`, the task survives a slow restart of the daemon.
            let holder = try await submit("--gpus", "1", "--on-partition", "wait").id
            try await eventually("the holder runs") {
                try await cluster.tasks(seenBy: node).first?.state == "running"
            }
            await node.kill()
            try writeSpec(["full", "zero"], in: folder)
            try await node.start(["start"])
            #expect(try await node.client("nodes").output.contains("gpu=1/2,licence=0/1"))
            let json = try await node.client("nodes", "-o", "json").output.filter {
                !$0.isWhitespace
            }
            #expect(json.contains(#""gpu":{"total":2,"used":1}"#), "\(json)")
            let inside = try await node.client(["exec", "--user", "7:7", holder] + list)
            #expect(inside.output == "/dev/gpu-zero 7 44\n", "\(inside.errors)")
            let chunks = try await node.client(
                ["run", "--gpus", "1", "--array", "1-4", "--chunk", "2"] + list)
            #expect(
                chunks.output.split(separator: "\n").count { $0.hasSuffix("/dev/gpu-full 0 44") }
                    == 4)
            #expect(!chunks.output.contains("zero"), "\(chunks.output)")
            let counted = try await node.client(["run", "--resource", "licence=1"] + list)
            #expect(counted.output == "/dev/gpu* 0\n")
            let tooMany = try await submit("--gpus", "3")
            #expect(tooMany.warning.contains("no node has 3 GPUs (the most is 2)"))
            let unknown = try await submit("--resource", "fpga=1").id
            #expect(try await node.client("why", unknown).output.contains("the resource fpga"))
            #expect(try await node.client("cancel", holder).code == 0)
            let both = try await node.client(["run", "--gpus", "2"] + list)
            #expect(both.output == "/dev/gpu-full /dev/gpu-zero 0 44\n", "\(both.errors)")
        }
    }
}
