import Gossip
import Model
import NodeIO
import Testing

@testable import Daemon

@Suite struct ResourceSettingsTests {
    @Test func `a later count replaces an earlier one`() throws {
        let values = DaemonSettings.environment(["MAGPIE_RESOURCE": "a=1, gpu=0,a=2"])
        #expect(try DaemonSettings(values).resources.counts == ["a": 2, "gpu": 0])
    }

    @Test func `the most that is accepted fits a node's metadata`() throws {
        let label = ["a", "b"].map { "\($0)=" + String(repeating: "x", count: 156) }
        func settings(nameLength: Int) throws -> DaemonSettings {
            let names = [
                String(repeating: "a", count: 32), String(repeating: "b", count: nameLength),
            ]
            return try DaemonSettings([
                "label": label, "resource": names.map { "\($0)=1000000000" },
            ])
        }
        #expect(throws: StartFailure.self) { try settings(nameLength: 12) }
        var counts = ResourceCounts(try settings(nameLength: 11).resources.counts)
        counts["gpu"] = .max
        let metadata = NodeMetadata(
            name: String(repeating: "n", count: 63), version: SoftwareVersion.text,
            capacity: Resources(cpuMillis: .max, memoryBytes: .max, counts: counts), labels: label,
            isEligible: true, profile: .local)
        #expect(metadata.isWithinBounds)
    }
}
