import Foundation
import Glibc
import Model
import TestSupport
import Testing

@testable import Runner
@testable import Stores

/// A faulty image fails its task; only a fault of the node releases the task to run elsewhere.
@Suite(.sharesCore, .serialized, .timeLimit(.minutes(30))) struct ImageFaultTests {
    struct Fault: Sendable, CustomTestStringConvertible {
        let testDescription: String
        let layer: [UInt8]
        let words: String
        var content: ImageDigest?
        var configuration = "{}"
    }

    private static let whole = TarBuilder.archive { $0.file("word", "here") }

    static let faults = [
        Fault(
            testDescription: "cut in a file", layer: Array(whole.prefix(514)), words: "truncated"),
        Fault(
            testDescription: "a wrong header",
            layer: whole.prefix(1_024) + [UInt8](repeating: 7, count: 512), words: "tar header"),
        Fault(testDescription: "no tar", layer: Array("text".utf8), words: "not a tar archive"),
        Fault(
            testDescription: "bad gzip", layer: [0x1F, 0x8B] + [UInt8](repeating: 7, count: 99),
            words: "gzip"),
        Fault(
            testDescription: "a wrong diff ID", layer: whole, words: "does not match",
            content: ImageDigest(of: [])),
        Fault(
            testDescription: "a file as a directory",
            layer: TarBuilder.archive {
                $0.file("a")
                $0.file("a/b")
            }, words: "image directory a"),
        Fault(
            testDescription: "a loop of links",
            layer: TarBuilder.archive {
                $0.link("a", to: "a")
                $0.file("a/b")
            }, words: "image directory a"),
        Fault(
            testDescription: "a hard link to a directory",
            layer: TarBuilder.archive {
                $0.directory("a")
                $0.link("b", to: "a", isHard: true)
            }, words: "image file b"),
        Fault(
            testDescription: "an empty link", layer: TarBuilder.archive { $0.link("a", to: "") },
            words: "image file a"),
        Fault(
            testDescription: "a wrong stop signal", layer: whole, words: "NOPE",
            configuration: #"{"StopSignal":"NOPE"}"#),
    ]

    private func finish(
        _ bench: RunnerBench, _ image: ImageDigest
    ) async throws -> ContainerEvent {
        var spec = TaskSpec(command: ["/word"])
        spec.rootfs = .image(try imageName("box"), image)
        return try await bench.finish(bench.newID(), spec)
    }

    @Test(.needsContainers, arguments: faults)
    func `a fault of the image fails the task with 125 and its cause`(fault: Fault) async throws {
        let files = try ImageBench()
        let layout = try files.layout(
            "layout", layers: [fault.layer], configuration: fault.configuration,
            contents: fault.content.map { [$0] })
        try await RunnerBench.run { bench in
            let image = try await bench.runner.images.import(layout, as: imageName("box"))
            let event = try await finish(bench, image)
            guard case .failed(let failure) = event else {
                Issue.record("\(event)")
                return
            }
            #expect(failure.code == 125)
            #expect(failure.message.hasPrefix("image box:latest: "))
            #expect(failure.message.contains(fault.words))
        }
    }

    @Test(arguments: ["layer", "manifest"])
    func `damage on this disk is the node's fault, and the blob is wanted again`(
        part: String
    ) async throws {
        let bench = try ImageBench()
        let image = try await bench.image("a", layers: [Self.whole])
        let blob = part == "layer" ? ImageDigest(of: Self.whole) : image
        try bench.shell("printf X | dd of=store/blobs/sha256/\(blob.hex) conv=notrunc")
        let error = try #require(
            await #expect(throws: ImageError.self) { try await bench.store.unpack(image) })
        #expect(bench.store.isAtFault(for: error, unpacking: image))
        #expect((try? await bench.store.missingBlobs(of: image))?.isEmpty != true)
    }

    @Test(.needsRoot, arguments: [3, 80])
    func `an image too large for an empty disk is itself at fault`(mebibytes: Int) async throws {
        let bench = try ImageBench()
        try bench.shell("mkdir small && mount -t tmpfs -o size=\(mebibytes)m tmpfs small")
        defer { umount2("\(bench.path)/small", Int32(MNT_DETACH)) }
        let store = try ImageStore(directory: "\(bench.path)/small/store")
        try bench.shell("truncate -s 90M large && tar -czf large.tgz large")
        let image = try await store.import("\(bench.path)/large.tgz", as: imageName("a"))
        let error = try #require(
            await #expect(throws: ImageError.self) { try await store.unpack(image) })
        #expect(error.code == .noSpace)
        // Retry, since the removed file's space may be freed late: another test's child process
        // inherits all open files, and holds them until it calls exec.
        try await eventually("the space is back") {
            guard Files.names(in: "\(store.directory)/work").isEmpty,
                let space = DiskSpace(of: store.directory)
            else { return true }
            return space.sizeBytes >= space.totalSizeBytes / 2
        }
        #expect(store.isAtFault(for: error, unpacking: image) == (mebibytes == 3))
    }

    @Test func `slow unpackings hold up neither a ready image nor a small one`() async throws {
        let tools = try TemporaryFolder()
        let script =
            "#!/bin/sh\ntouch \(tools.path)/began.$$\n"
            + "until [ -e \(tools.path)/go ]; do sleep 0.1; done\nexec gzip \"$@\"\n"
        try Files.write(Array(script.utf8), to: "\(tools.path)/gzip")
        makeExecutable("\(tools.path)/gzip")
        let bench = try ImageBench(searchPath: [tools.path])
        let ready = try await bench.image("ready", layers: [Self.whole])
        let small = try await bench.image("small", layers: [ImageStoreTests.small])
        try await withThrowingTaskGroup(of: String.self) { group in
            defer { try? Files.write([], to: "\(tools.path)/go") }
            for count in 1...ImageStore.heavyMax {
                if count == ImageStore.heavyMax {
                    for image in [ready, small] {
                        _ = try await awaitUncancelable { try await bench.store.unpack(image) }
                    }
                }
                let layer = TarBuilder.archive { $0.file("word", "\(count)") }
                let layout = try bench.layout("slow\(count)", layers: [layer], compression: .gzip)
                let image = try await bench.store.import(layout, as: imageName("slow"))
                group.addTask { try await bench.store.unpack(image) }
                try await eventually("it is being unpacked") {
                    Files.names(in: tools.path).count > count
                }
            }
            // All unpacking threads are busy now, but an image that is already unpacked must not
            // wait for them.
            let root = try await awaitUncancelable { try await bench.store.unpack(ready) }
            #expect(bench.text(root, "word") == "here")
        }
    }
}
