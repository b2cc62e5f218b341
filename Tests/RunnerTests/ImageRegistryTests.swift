import Foundation
import Model
import Synchronization
import TestSupport
import Testing

@testable import Runner
@testable import Stores

/// Tests pulling from a registry that is slow, fails intermittently, or serves something other than
/// a single plain image.
@Suite(
    .sharesCore, .serialized, .timeLimit(.minutes(30)),
    .enabled(if: ScriptedRegistry.isPossible, "pulling needs the package skopeo"))
struct ImageRegistryTests {
    private static let layer = "/blobs/\(ImageDigest(of: ImageStoreTests.small))"

    private func bench(
        stall: Duration = .seconds(600)
    ) throws -> (bench: ImageBench, layout: String) {
        var limits = ImageLimits()
        limits.retryPauses = limits.retryPauses.map { _ in .zero }
        limits.stallTimeMax = stall
        let bench = try ImageBench(limits: limits)
        return (bench, try bench.layout("layout", layers: [ImageStoreTests.small]))
    }

    private final class Events: Sendable {
        let all = Mutex<[PullMonitor.Event]>([])
        var monitor: PullMonitor { PullMonitor { event in self.all.withLock { $0.append(event) } } }
        var retries: Int {
            all.withLock { $0.count { if case .retry = $0 { true } else { false } } }
        }
    }

    @Test(arguments: [
        ("/v2/", ScriptedRegistry.Answer.status(503)), ("/manifests/1", .status(503)),
        ("/manifests/1", .status(500)), ("/manifests/1", .cut), (layer, .status(502)),
        (layer, .status(408)), (layer, .cut),
    ])
    func `three transient errors do not fail a pull`(
        place: String, answer: ScriptedRegistry.Answer
    ) async throws {
        let (bench, layout) = try bench()
        let registry = try ScriptedRegistry(layout) { path, earlier in
            path.hasSuffix(place) && earlier < 3 ? answer : .usual
        }
        let events = Events()
        let image = try await bench.store.pull(
            registry.reference("tool:1"), monitor: events.monitor)
        #expect(bench.text(try await bench.store.unpack(image), "bin/tool") == "tool")
        #expect(events.retries == 3)
    }

    @Test(arguments: [
        (503, ImageError.Code.unreachable, 4), (404, .notFound, 1), (403, .denied, 1),
    ])
    func `a lasting error ends the pull, and only a transient one is retried`(
        status: Int, code: ImageError.Code, requests: Int
    ) async throws {
        let (bench, layout) = try bench()
        let registry = try ScriptedRegistry(layout) { path, _ in
            path.contains("/manifests/") ? .status(status) : .usual
        }
        let reference = try registry.reference("tool:1")
        let error = await #expect(throws: ImageError.self) { try await bench.store.pull(reference) }
        #expect(error?.code == code, "\(error?.description ?? "")")
        #expect(registry.paths.count { $0.contains("/manifests/") } == requests)
        #expect(bench.contents().isEmpty)
    }

    @Test func `a registry that goes silent is asked again`() async throws {
        let (bench, layout) = try bench(stall: .seconds(3))
        let registry = try ScriptedRegistry(layout) { path, earlier in
            path.hasSuffix(Self.layer) && earlier == 0 ? .silence : .usual
        }
        let events = Events()
        _ = try await bench.store.pull(registry.reference("tool:1"), monitor: events.monitor)
        #expect(events.retries > 0)
    }

    @Test func `pulls that hang hold up no other pull or import, and can be canceled`() async throws
    {
        let (bench, layout) = try bench()
        let registry = try ScriptedRegistry(layout) { path, _ in
            path.contains("/slow/") ? .silence : .usual
        }
        let monitor = PullMonitor()
        let slow = try registry.reference("slow")
        try await withThrowingTaskGroup(of: ImageError.Code?.self) { group in
            defer { monitor.cancel() }
            for _ in 0..<4 {
                group.addTask {
                    await imageFailure { _ = try await bench.store.pull(slow, monitor: monitor) }
                }
            }
            try await eventually("four pulls hang") {
                registry.paths.count(where: { $0.contains("/slow/") }) >= 4
            }
            try await awaitUncancelable {
                _ = try await bench.store.pull(registry.reference("tool"))
                _ = try await bench.store.import(layout, as: imageName("other"))
            }
            monitor.cancel()
            for try await code in group { #expect(code == .failed) }
        }
        #expect(Files.names(in: bench.store.directory + "/work").isEmpty)
    }

    @Test func `a signed image is pulled`() async throws {
        let (bench, layout) = try bench()
        let signatures =
            #"{"signatures":[{"schemaVersion":2,"name":"a@1","type":"atomic","content":"owE="}]}"#
        let registry = try ScriptedRegistry(layout) { path, _ in
            path.contains("/signatures/") ? .json(signatures) : .usual
        }
        // First confirm that a plain `skopeo copy` into a layout fails on this image's signature.
        let plain = "skopeo copy -q --src-tls-verify=false docker://\(registry.host)/tool oci:x:y"
        let refusal = #expect(throws: RunnerError.self) { try bench.shell(plain) }
        #expect(refusal?.description.contains("ignatures") == true)
        _ = try await bench.store.pull(registry.reference("tool"))
    }

    @Test func `the baseline variant is pulled, also by the digest of its index`() async throws {
        let (bench, _) = try bench()
        let layout = try bench.layout(
            "many",
            images: [
                ("v9", ImageChoiceTests.platform("v9")), ("base", ImageChoiceTests.platform("")),
            ])
        let registry = try ScriptedRegistry(layout)
        let index = ImageDigest(of: try #require(Files.read("\(layout)/index.json")))
        for name in ["tool:1", "tool@\(index)"] {
            let image = try await bench.store.pull(registry.reference(name))
            #expect(bench.text(try await bench.store.unpack(image), "word") == "base")
        }
        #expect(bench.store.resolve(try registry.reference("tool:latest").name) == nil)
        let pinned = try registry.reference("tool@\(index)").name
        #expect(try bench.reopen().resolve(pinned) != nil)
    }

    @Test func `a second pull downloads no layer again, and reports progress`() async throws {
        let (bench, layout) = try bench()
        let registry = try ScriptedRegistry(layout)
        let events = Events()
        let first = try await bench.store.pull(registry.reference("tool"), monitor: events.monitor)
        #expect(try await bench.store.pull(registry.reference("tool")) == first)
        #expect(registry.paths.count { $0.hasSuffix(Self.layer) } == 1)
        let manifest = try ImageManifest(try await bench.store.manifest(first))
        let total = manifest.blobs.reduce(0) { $0 + $1.sizeBytes }
        #expect(events.all.withLock { $0.last } == .progress(doneBytes: total, totalBytes: total))
    }

    @Test(arguments: ["tool", "library/tool"], ["tool", "docker.io/library/tool"])
    func `a short name comes from the default registry`(kept: String, name: String) async throws {
        let (bench, layout) = try bench()
        let registry = try ScriptedRegistry(layout, as: kept)
        var access = RegistryAccess()
        access.defaultRegistry = try #require(RegistryHost(registry.host))
        let reference = try #require(RegistryReference(name))
        let image = try await bench.store.pull(reference, access: access)
        #expect(bench.store.resolve(reference.name) == image)
        #expect(registry.paths.contains("/v2/\(kept)/manifests/latest"))
    }

    @Test func `only loopback may go without TLS, and Docker Hub has its own paths`() throws {
        for host in ["localhost", "localhost:5000", "127.0.0.1:5000", "127.9.8.7", "[::1]:5000"] {
            #expect(RegistryHost(host)?.isLoopback == true, "\(host)")
        }
        for host in ["docker.io", "10.0.0.1:5000", "127.0.0.1.example", "127.a.b.c", "[::2]"] {
            #expect(RegistryHost(host)?.isLoopback == false, "\(host)")
        }
        for (name, path) in [("x", "docker.io/library/x"), ("a/x", "docker.io/a/x")] {
            #expect(RegistryReference(name)?.repositories(defaultRegistry: .dockerHub) == [path])
        }
    }
}
