import Foundation
import Model
import OperatingSystem
import Testing

@testable import Daemon

/// Detection of mounts that a node is missing.
@Suite struct MountCheckTests {
    /// Runs the check; `mounted` maps each mount point to its file system type.
    private func missing(
        _ check: inout MountCheck, mounted: [String: String] = [:], configured: [String] = []
    ) -> [String] {
        let lines = mounted.map { "2 1 0:0 / \($0) rw - \($1) x y\n" }.joined()
        return check.faults(table: MountTable(mountinfo: Array(lines.utf8)), configured: configured)
            .map(\.subject)
    }

    @Test func `mounts count above any folder, and below a shared one`() {
        var check = MountCheck(shared: ["/lab/s"], allowed: ["/vol/a"])
        let points = ["/", "/lab", "/lab/s/x", "/lab/s2", "/vol", "/vol/a/x"]
        #expect(missing(&check, configured: points) == ["/lab", "/lab/s/x", "/vol"])
        #expect(
            missing(&check, mounted: ["/lab": "autofs", "/vol": "nfs"], configured: points) == [])
    }

    @Test func `a mount that was made by hand is missed while it is gone`() {
        var check = MountCheck(shared: ["/lab/s"], allowed: [])
        let found = [false, true, false, true].map {
            missing(&check, mounted: $0 ? ["/lab": "nfs"] : [:])
        }
        #expect(found == [[], [], ["/lab"], []])
    }

    @Test func `fstab, autofs and units say what is mounted at boot`() throws {
        let etc = FileManager.default.temporaryDirectory.appendingPathComponent(
            "magpie-etc-\(UUID())")
        defer { try? FileManager.default.removeItem(at: etc) }
        let units = "systemd/system/remote-fs.target.wants"
        try FileManager.default.createDirectory(
            atPath: "\(etc.path)/\(units)", withIntermediateDirectories: true)
        let files = [
            "fstab": "#s /old nfs rw\ns\t/a\\040b nfs rw\ns /usb vfat ro,noauto\ns none swap sw\n",
            "auto.master": "+auto.master\n/net -hosts\n", "\(units)/c.mount": "[Mount]\nWhere=/c\n",
        ]
        for (name, text) in files {
            try text.write(toFile: "\(etc.path)/\(name)", atomically: false, encoding: .utf8)
        }
        #expect(MountCheck.configured(in: etc.path) == ["/a b", "/net", "/c"])
    }
}
