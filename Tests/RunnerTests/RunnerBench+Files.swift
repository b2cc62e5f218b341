import FileTrees
import Foundation
import Glibc
import Model
import TestSupport
import Testing

@testable import Runner
@testable import Stores

/// Helpers that give containers input files and store their outputs, as the daemon does.
extension RunnerBench {
    var blobs: BlobStore { runner.images.blobs }

    /// Runs a shell script in an empty folder, and stores the resulting files as a tree.
    func upload(_ script: String) throws -> FileTree {
        defer { Files.remove("\(folder)/upload") }
        return try upload(script, in: "\(folder)/upload")
    }

    /// Runs a shell script in the `source` folder and stores the result as a tree, keeping the
    /// folder.
    func upload(_ script: String, in source: String) throws -> FileTree {
        try Files.makeDirectory(source)
        let result = try Programs.run("/bin/sh", ["-ec", "cd '\(source)'; umask 022\n\(script)"])
        guard result.code == 0 else { throw NeverHappened(description: result.output) }
        let writer = blobs.writer(for: .outputs)
        let tree = try TreePacker.pack([PackSource(path: source)], into: writer).tree
        try writer.commit(tree)
        return tree
    }

    /// Returns `spec`, changed to run in a small test image.
    ///
    /// The image uses the host's `/usr`, and its working directory contains the program `server`.
    func inImage(_ spec: TaskSpec, _ settings: String) async throws -> TaskSpec {
        let files = try ImageBench()
        try files.shell(
            #"""
            umask 022; mkdir -p root/etc root/usr root/app; cd root
            for name in bin lib lib64; do ln -s usr/$name $name; done
            echo fox:x:4242:4343::/:/bin/sh >etc/passwd
            printf '#!/bin/sh\necho image $PWD\n' >app/server; chmod 755 app/server
            tar cf ../layer .
            """#)
        let layout = try files.layout(
            "layout", layers: [Files.read(files.path + "/layer") ?? []],
            configuration: #"{"WorkingDir":"/app"\#(settings)}"#)
        let image = try await runner.images.import(layout, as: imageName("box"))
        var spec = spec
        spec.rootfs = .image(try imageName("box"), image)
        spec.volumes = [VolumeMount(source: "/usr", target: "/usr", isReadOnly: true)]
        return withExtendedLifetime(files) { spec }
    }

    /// A spec for a task that runs a shell script with `inputs` in `/work`.
    func task(_ script: String, inputs: FileTree? = nil, downloads: [String] = []) -> TaskSpec {
        var spec = TaskSpec.uncapped("sh", "-ec", script)
        spec.files = TaskFiles(inputs: inputs, downloads: downloads)
        return spec
    }

    func storeOutputs(_ id: ContainerID, _ files: TaskFiles?) async throws -> AttemptOutputs {
        let outputs: AttemptOutputs? = await awaitCallback { done in
            runner.storeOutputs(of: id, files) { done($0) }
        }
        return try #require(outputs)
    }

    func snapshot(_ id: ContainerID, _ path: String?) async throws -> FileTree {
        let result: Result<FileTree, SnapshotFailure>? = await awaitCallback { done in
            runner.snapshot(of: id, TaskFiles(inputs: nil), path: path) { done($0) }
        }
        return try #require(result).get()
    }

    /// Runs a task that must succeed, and stores its outputs.
    func complete(
        _ spec: TaskSpec
    ) async throws -> (id: ContainerID, text: String, outputs: AttemptOutputs) {
        let id = newID()
        let end = try await finish(id, spec)
        let text = await log(id).map(\.text).joined()
        guard end == .exited(ExitStatus(code: 0)) else {
            throw NeverHappened(description: "\(spec.command): \(end) \(text)")
        }
        return (id, text, try await storeOutputs(id, spec.files))
    }

    /// Performs a command, and waits until it is done.
    func settle(_ id: ContainerID, _ command: ContainerCommand) {
        let queue = table.queue(of: id)
        runner.perform(id, command)
        queue.sync {}
    }

    /// A tree's entries: `folder/`, `file=content` and `link->target`.
    func listing(_ tree: FileTree?) throws -> [String] {
        guard let tree else { return [] }
        let reader = try blobs.reader(of: tree.digest)
        let manifest = try TreeManifest(root: tree.digest, from: reader)
        var entries: [TreeEntry] = []
        try manifest.forEachEntry(from: reader) { entries.append($0) }
        return try entries.map { entry in
            if entry.kind == .folder { return "\(entry.path)/" }
            var bytes = entry.linkTarget
            if entry.kind == .file {
                try manifest.readFile(entry.path, from: reader) {
                    bytes += $0.filter { $0 != UInt8(ascii: "\n") }
                    return true
                }
            }
            let sign = entry.kind == .file ? "=" : "->"
            return "\(entry.path)\(sign)\(String(decoding: bytes, as: UTF8.self))"
        }
    }
}
