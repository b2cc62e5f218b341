import Cluster
import Hummingbird
import Runner

/// The metrics and health routes; see `Docs/Reference/Monitoring.md`.
struct MonitoringController: Sendable {
    private let driver: NodeDriver
    private let bodies: BlobBodies

    private static let plain = "text/plain; charset=utf-8"

    init(_ driver: NodeDriver, _ bodies: BlobBodies) {
        (self.driver, self.bodies) = (driver, bodies)
    }

    func liveness(_: APIContext) -> Response {
        Response(ByteBuffer(string: "ok\n"), type: Self.plain)
    }

    func readiness(_: APIContext) async throws -> Response {
        let refusal = try await driver.read {
            $0.unreadiness(at: NodeDriver.now)
        }
        if let refusal { throw refusal }
        return Response(ByteBuffer(string: "ready\n"), type: Self.plain)
    }

    func metrics(_: APIContext) async throws -> Response {
        var text = PrometheusText()
        try await driver.metrics().add(to: &text)
        try await driver.read { NodeMetrics(of: $0, at: NodeDriver.now) }.add(to: &text)
        for (source, bytes) in [
            ("client", bodies.receivedBytes), ("peer", driver.blobs.receivedBytes),
        ] {
            text.counter(
                "magpie_blob_received_bytes_total", "Bytes of blobs received, by source.",
                [("source", source)], UInt64(bytes))
        }
        driver.unpackedUsage.add(to: &text)
        driver.blobs.checkpointMetrics.add(to: &text)
        if let space = DiskSpace(of: driver.dataDirectory) {
            text.gauge(
                "magpie_disk_free_bytes", "Free space on the data directory's file system.",
                count: space.sizeBytes)
        }
        return Response(
            ByteBuffer(string: text.text), type: "text/plain; version=0.0.4; charset=utf-8")
    }
}
