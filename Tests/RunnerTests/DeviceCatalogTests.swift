import Model
import Testing

@testable import Runner

/// Which devices a node finds in CDI specs, and what it offers.
@Suite struct DeviceCatalogTests {
    /// A spec whose devices are `NAME=MINOR,MINOR…`.
    private static func spec(_ kind: String, _ devices: String, shared: String = "") -> String {
        func edits(_ minors: Substring) -> String {
            let nodes = minors.split(separator: ",").map {
                #"{"path":"/dev/x\#($0)","type":"c","major":60,"minor":\#($0)}"#
            }
            return #""containerEdits":{"deviceNodes":[\#(nodes.joined(separator: ","))]}"#
        }
        let list = devices.split(separator: " ").map { device in
            let parts = device.split(separator: "=", omittingEmptySubsequences: false)
            return #"{"name":"\#(parts[0])",\#n\#t\#(edits(parts[1]))}"#
        }
        return #"{"cdiVersion":"0.7.0","kind":"\#(kind)",\#(edits(shared[...])),"#
            + #""devices":[\#(list.joined(separator: ","))]}"#
    }

    struct Row: CustomTestStringConvertible, Sendable {
        let testDescription: String
        /// One in each folder.
        let specs: [String]
        var wanted: [String: UInt32] = [:]
        let offered: String
        /// Resources without devices.
        var plain: [String: UInt32] = [:]
        var warning: String?
    }

    private static let nvidia = spec(
        "n/gpu", "0=0,8 1=1,9 GPU-a=0,8 GPU-b=1,9 all=0,1,8,9", shared: "255")

    private static let rows = [
        Row(testDescription: "index, UUID and all", specs: [nvidia], offered: "n/gpu=0 n/gpu=1"),
        Row(
            testDescription: "a control node in each device, and a group",
            specs: [spec("a/gpu", "both=9,0,1 0=9,0 1=9,1")], offered: "a/gpu=0 a/gpu=1"),
        Row(
            testDescription: "MIG slices", specs: [spec("n/gpu", "0:0=0,20 0:1=0,21 1=1")],
            offered: "n/gpu=0:0 n/gpu=0:1 n/gpu=1"),
        Row(
            testDescription: "WSL", specs: [spec("n/gpu", "all=", shared: "7")],
            offered: "n/gpu=all"),
        Row(
            testDescription: "the same GPUs under other kinds",
            specs: [spec("m/gpu", "all=0,1,255"), spec("k8s.n/gpu", "a=0 b=1"), nvidia],
            offered: "n/gpu=0 n/gpu=1"),
        Row(
            testDescription: "the later folder wins",
            specs: [spec("n/gpu", "0=0 1=1"), spec("n/gpu", "0=1")], offered: "n/gpu=0"),
        Row(
            testDescription: "other classes only on request",
            specs: [spec("x/fpga", "0=0 1=1"), spec("x/nic", "0=5")],
            wanted: ["fpga": 1, "licence": 3], offered: "x/fpga=0", plain: ["licence": 3]),
        Row(testDescription: "none wanted", specs: [nvidia], wanted: ["gpu": 0], offered: ""),
        Row(
            testDescription: "more wanted", specs: [nvidia], wanted: ["gpu": 3],
            offered: "n/gpu=0 n/gpu=1", warning: "the node offers 2"),
        Row(
            testDescription: "a count without specs", specs: [], wanted: ["gpu": 2], offered: "",
            plain: ["gpu": 2], warning: "tasks get no device"),
        Row(
            testDescription: "a count with a bad spec", specs: ["kind: ["], wanted: ["gpu": 2],
            offered: "", warning: "not valid JSON or YAML (line"),
        Row(
            testDescription: "a bad spec beside a good one",
            specs: [nvidia, nvidia.replacing("/dev/x9", with: "x9")], offered: "n/gpu=0 n/gpu=1",
            warning: "devices[1].containerEdits.deviceNodes[1].path (line 3) must be an absolute"),
        Row(
            testDescription: "deep nesting", specs: [String(repeating: "[", count: 100_000)],
            offered: "", warning: "nested too deeply"),
        Row(
            testDescription: "a GPU that is gone",
            specs: [
                """
                cdiVersion: 0.5.0
                kind: n/gpu
                devices:
                - {name: 0, containerEdits: {deviceNodes: [{path: /dev/magpie-missing}]}}
                - {name: 1, containerEdits: {deviceNodes: [{path: /dev/a, hostPath: /dev/null}]}}
                """
            ], offered: "n/gpu=1", warning: "/dev/magpie-missing does not exist"),
    ]

    @Test(arguments: rows)
    func `a node offers each device once`(row: Row) throws {
        let folders = try row.specs.map { text in
            let folder = try TemporaryFolder()
            try Files.write(Array(text.utf8), to: folder.path + "/spec.yaml")
            try Files.write([0], to: folder.path + "/spec.yaml.bak")
            return folder
        }
        let catalog = DeviceCatalog(folders: folders.map(\.path) + ["/magpie-missing"]) {
            Files.text($0) ?? ""
        }
        withExtendedLifetime(folders) {}
        let inventory = DeviceInventory(catalog, counts: row.wanted)
        #expect(inventory.devices.map(\.name).joined(separator: " ") == row.offered)
        var counts = ResourceCounts(row.plain)
        for device in inventory.devices { counts[device.resource] += 1 }
        #expect(inventory.counts == counts)
        #expect(
            row.warning.map { inventory.warnings.joined().contains($0) }
                ?? inventory.warnings.isEmpty, "\(inventory.warnings)")
    }
}
