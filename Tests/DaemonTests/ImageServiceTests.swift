import Cluster
import Foundation
import Model
import Runner
import TestSupport
import Testing

@testable import Daemon

/// Limits on concurrent image transfers into a node.
@Suite(.sharesCore, .timeLimit(.minutes(30))) struct ImageServiceTests {
    @Test func `beyond the limit, the least recently used manifest restarts`() async throws {
        let bench = try ImageServiceFixture()
        let images = (0...ImageService.incomingMax).map { ImageDigest(of: [UInt8($0)]) }
        for image in images.dropLast() {
            #expect(await bench.write(to: image, of: image, from: 0) == .stored(next: 3))
        }
        // With the number of transfers exactly at the limit, all of them can still continue.
        for image in images.dropLast() {
            #expect(await bench.write(to: image, of: image, from: 3) == .stored(next: 6))
        }
        let one = images[ImageService.incomingMax]
        #expect(await bench.write(to: one, of: one, from: 0) == .stored(next: 3))
        #expect(await bench.write(to: images[1], of: images[1], from: 6) == .stored(next: 9))
        #expect(await bench.write(to: images[0], of: images[0], from: 6) == .stored(next: 0))
    }

    @Test func `beyond the limit, the least recently used blob is released`() async throws {
        let bench = try ImageServiceFixture()
        let blobs = (0...ImageService.incomingMax).map { ImageDigest(of: [UInt8($0)]) }
        let image = try await bench.receive(manifestOf: blobs)
        for blob in blobs.dropLast() {
            #expect(await bench.write(to: blob, of: image, from: 0) == .stored(next: 3))
        }
        for blob in blobs.dropLast() { #expect(await !bench.isFree(blob, of: image)) }
        let one = blobs[ImageService.incomingMax]
        #expect(await bench.write(to: one, of: image, from: 0) == .stored(next: 3))
        #expect(await bench.isFree(blobs[0], of: image))
        for blob in blobs.dropFirst() { #expect(await !bench.isFree(blob, of: image)) }
        // The bytes already received are kept.
        #expect(await bench.write(to: blobs[0], of: image, from: 0) == .stored(next: 3))
        #expect(await bench.write(to: blobs[0], of: image, from: 3) == .stored(next: 6))
    }

    @Test func `images that share a blob receive it together`() async throws {
        let bench = try ImageServiceFixture()
        let content = (0..<100).map { UInt8($0) }
        let blob = ImageDigest(of: content)
        let images = try await bench.receive(imagesWith: blob)
        let count = images.count
        let begun = await bench.write(content[..<3], to: blob, ofEach: images, from: 0)
        #expect(begun == Array(repeating: .stored(next: 3), count: count))
        let ended = await bench.write(content[3...], to: blob, ofEach: images, from: 3)
        #expect(ended == Array(repeating: .finished, count: count))
    }

    @Test func `a damaged shared blob restarts for every image`() async throws {
        let bench = try ImageServiceFixture()
        let blob = ImageDigest(of: [1])
        let images = try await bench.receive(imagesWith: blob)
        let damaged = [UInt8](repeating: 0, count: 100)
        let results = await bench.write(damaged[...], to: blob, ofEach: images, from: 0)
        // Each transfer only discards the corrupt bytes and can start over; none fails permanently.
        #expect(results == Array(repeating: .corrupt, count: images.count))
    }
}

/// An `ImageService` whose store is in a temporary directory.
private final class ImageServiceFixture: Sendable {
    let service: ImageService
    private let folder: String

    init() throws {
        folder = FileManager.default.temporaryDirectory.path + "/magpie-service-\(UUID())"
        try FileManager.default.createDirectory(
            atPath: folder, withIntermediateDirectories: true)
        service = ImageService(store: try ImageStore(directory: "\(folder)/images"))
    }

    deinit { try? FileManager.default.removeItem(atPath: folder) }

    /// Writes a few bytes of a 100-byte blob.
    func write(
        _ bytes: [UInt8] = [1, 2, 3], to part: ImageDigest, of image: ImageDigest,
        from offset: UInt64
    ) async -> ImageWriteResult? {
        let chunk = ImageChunk(offset: offset, bytes: bytes, totalBytes: 100)
        let event = await service.perform(.write(image: image, part: part, chunk))
        guard case .written(image, part, let result) = event else { return nil }
        return result
    }

    /// Writes the same bytes for several images at once.
    func write(
        _ bytes: ArraySlice<UInt8>, to part: ImageDigest, ofEach images: [ImageDigest],
        from offset: UInt64
    ) async -> [ImageWriteResult?] {
        await withTaskGroup(of: ImageWriteResult?.self) { group in
            for image in images {
                group.addTask { await self.write(Array(bytes), to: part, of: image, from: offset) }
            }
            return await group.reduce(into: []) { $0.append($1) }
        }
    }

    /// Stores the manifests of `ImageService.incomingMax` images that share this layer.
    func receive(imagesWith layer: ImageDigest) async throws -> [ImageDigest] {
        var images: [ImageDigest] = []
        for index in 0..<ImageService.incomingMax {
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

    /// Whether another transfer may start to receive a blob.
    func isFree(_ blob: ImageDigest, of image: ImageDigest) async -> Bool {
        (try? await service.store.writer(for: blob, of: image)) != nil
    }
}
