import Cluster
import Hummingbird
import Model
import Runner

/// `/metrics`; `Docs/Monitoring.md` describes each one.
extension APIServer {
    func metrics() async throws -> Response {
        var text = PrometheusText()
        try await driver.metrics().add(to: &text)
        try await driver.read { NodeMetrics(of: $0, at: NodeDriver.now) }.add(to: &text)
        for (source, bytes) in [
            ("client", blobBodies.receivedBytes), ("peer", driver.blobs.receivedBytes),
        ] {
            text.counter(
                "magpie_blob_received_bytes_total", "Bytes of blobs received, by source.",
                [("source", source)], UInt64(bytes))
        }
        if let space = DiskSpace(of: driver.dataDirectory) {
            text.gauge(
                "magpie_disk_free_bytes", "Free space on the data directory's file system.",
                count: space.sizeBytes)
        }
        return APIServer.plain(text.text, type: "text/plain; version=0.0.4; charset=utf-8")
    }
}
