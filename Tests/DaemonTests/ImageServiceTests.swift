import Cluster
import Foundation
import Model
import Runner
import Synchronization
import TestSupport
import Testing

@testable import Daemon

/// Limits on concurrent image transfers into a node.
@Suite(.sharesCore, .timeLimit(.minutes(30))) struct ImageServiceTests {
    private static let content = (0..<100).map { UInt8($0) }

    @Test func `images that share a blob receive it once`() async throws {
        let bench = try ImageServiceFixture()
        let blob = ImageDigest(of: Self.content)
        let images = try await bench.receive(imagesWith: blob)
        #expect(await bench.write(Self.content, to: blob, ofEach: images) == [.stored])
        let missing = try await bench.service.store.missingBlobs(of: images[0])
        #expect(!missing.contains { $0.digest == blob })
        #expect(await bench.service.perform(.check(images[0])) == .stock(images[0], .incomplete))
    }

    @Test func `a damaged shared blob restarts for every image`() async throws {
        let bench = try ImageServiceFixture()
        let blob = ImageDigest(of: Self.content)
        let images = try await bench.receive(imagesWith: blob)
        let results = await bench.write(Self.content.reversed(), to: blob, ofEach: images)
        #expect(results == Array(repeating: .corrupt, count: images.count))
        #expect(await bench.write(Self.content, to: blob, ofEach: images) == [.stored])
    }
}

/// An `ImageService` whose store is in a temporary directory.
private final class ImageServiceFixture: Sendable {
    enum Write { case stored, corrupt, failed }

    let service: ImageService
    private let folder: String
    private let results = Mutex<[Write]>([])

    init() throws {
        folder = FileManager.default.temporaryDirectory.path + "/magpie-service-\(UUID())"
        try FileManager.default.createDirectory(
            atPath: folder, withIntermediateDirectories: true)
        service = ImageService(store: try ImageStore(directory: "\(folder)/images"))
    }

    deinit { try? FileManager.default.removeItem(atPath: folder) }

    /// Writes a whole blob for several images at once; returns the results of those that wrote.
    func write(_ bytes: [UInt8], to part: ImageDigest, ofEach images: [ImageDigest]) async
        -> [Write]
    {
        await withTaskGroup(of: Void.self) { group in
            for image in images {
                group.addTask {
                    do {
                        try await self.service.withWriter(for: part, of: image) { writer in
                            try await writer.append(bytes)
                            try await writer.finish()
                            self.results.withLock { $0.append(.stored) }
                        }
                    } catch {
                        let isCorrupt = (error as? ImageError)?.code == .corrupt
                        self.results.withLock { $0.append(isCorrupt ? .corrupt : .failed) }
                    }
                }
            }
        }
        defer { results.withLock { $0 = [] } }
        return results.withLock { $0 }
    }

    /// Stores the manifests of eight images that share this layer.
    func receive(imagesWith layer: ImageDigest) async throws -> [ImageDigest] {
        var images: [ImageDigest] = []
        for index in 0..<8 {
            let other = ImageDigest(of: [UInt8(index), 0])
            images.append(try await receive(manifestOf: [layer, other]))
        }
        return images
    }

    /// Stores the manifest of an image with these layers, but not the layers.
    func receive(manifestOf layers: [ImageDigest]) async throws -> ImageDigest {
        let described = layers.map {
            #"{"mediaType":"application/vnd.oci.image.layer.v1.tar","digest":"\#($0)","size":100}"#
        }
        let config = ImageDigest(of: [])
        let manifest = Array(
            (#"{"schemaVersion":2,"config":{"#
                + #""mediaType":"application/vnd.oci.image.config.v1+json","digest":"\#(config)","#
                + #""size":100},"layers":[\#(described.joined(separator: ","))]}"#).utf8)
        let image = ImageDigest(of: manifest)
        try await service.store.receive(manifest: manifest, of: image)
        return image
    }
}
