import Glibc
import Model
import TestSupport
import Testing

@testable import Runner

/// Which devices a node finds in CDI specs, and what it offers.
@Suite struct DeviceCatalogTests {
    /// A CDI spec whose devices are given as `NAME=NODE,NODE…`, where each device node is a number
    /// or a path below `/dev`.
    private static func spec(_ kind: String, _ devices: String, shared: String = "") -> String {
        func edits(_ minors: Substring) -> String {
            let nodes = minors.split(separator: ",").map {
                #"{"path":"/dev/\#(Int($0) == nil ? "" : "x")\#($0)","hostPath":"/dev/null"}"#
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
        /// The CDI specs, each in its own folder.
        let specs: [String]
        var wanted: [String: UInt32] = [:]
        let offered: String
        /// Resources that are only counted, and have no device behind them.
        var plain: [String: UInt32] = [:]
        var warning: String?
    }

    private static let nvidia = spec(
        "n/gpu", "0=0,8 1=1,9 GPU-a=0,8 GPU-b=1,9 all=0,1,8,9", shared: "255")

    private static let whole = spec("n/gpu", "0=0,8 GPU-a=0,8 1=1,9 all=0,8,1,9", shared: "255")
    private static let sliced = spec(
        "n/gpu", "0:0=0,nvidia-caps/c1 0:1=0,nvidia-caps/c2 all=0,nvidia-caps/c1,nvidia-caps/c2",
        shared: "255")

    /// A CDI spec for one GPU; `node` and `edits` are extra fields for its device node and its
    /// `containerEdits`.
    private static func single(_ node: String, _ edits: String = "") -> String {
        "{cdiVersion: 0.7.0, kind: n/gpu, devices: [{name: 0, containerEdits: "
            + "{deviceNodes: [{\(node)}], \(edits)}}]}"
    }

    private static let rows = [
        Row(
            testDescription: "a stale whole GPU, and its slices", specs: [whole, sliced],
            offered: "n/gpu=0:0 n/gpu=0:1 n/gpu=1", warning: "skipped the device n/gpu=0 in"),
        Row(
            testDescription: "a stale GPU of one node, and its slices",
            specs: [spec("n/gpu", "0=0"), sliced], offered: "n/gpu=0:0 n/gpu=0:1",
            warning: "is the same hardware"),
        Row(
            testDescription: "stale slices, and their GPU", specs: [sliced, whole],
            offered: "n/gpu=0 n/gpu=1", warning: "skipped the device n/gpu=0:1 in"),
        Row(
            testDescription: "stale slices, and other slices",
            specs: [sliced, spec("n/gpu", "0:0=0,nvidia-caps/c7")], offered: "n/gpu=0:0",
            warning: "skipped the device n/gpu=0:1 in"),
        Row(
            testDescription: "a GPU and its slices in one folder",
            specs: [spec("n/gpu", "0=0,8 0:0=0,nvidia-caps/c1 0:1=0,nvidia-caps/c2")],
            offered: "n/gpu=0:0 n/gpu=0:1", warning: "skipped the device n/gpu=0 in"),
        Row(
            testDescription: "two folders share a control node",
            specs: [spec("a/gpu", "0=kfd,0"), spec("a/gpu", "1=kfd,1")], offered: "a/gpu=1 a/gpu=0"),
        Row(
            testDescription: "a group in the later folder",
            specs: [spec("a/gpu", "0=0 1=1"), spec("a/gpu", "both=0,1")], offered: "a/gpu=0 a/gpu=1"
        ),
        Row(
            testDescription: "the host's numbers",
            specs: [single("path: /dev/zero, type: c, major: 1, minor: 5")], offered: "n/gpu=0"),
        Row(
            testDescription: "other numbers than the host's",
            specs: [single("path: /dev/zero, type: c, major: 1, minor: 7")], offered: "n/gpu=0",
            warning: "/dev/zero is c 1:5 on this host, not c 1:7"),
        Row(
            testDescription: "numbers that the host has no node for",
            specs: [single("path: /dev/magpie-missing, major: 60")], offered: "",
            warning: "spec.yaml: /dev/magpie-missing does not exist"),
        Row(
            testDescription: "numbers for what is no device node",
            specs: [single("path: /dev/a, hostPath: /etc/passwd, type: c, major: 60")], offered: "",
            warning: "skipped the device n/gpu=0 in"),
        Row(
            testDescription: "a field that is not applied",
            specs: [single("path: /dev/zero", "netDevices: [], mount: []")], offered: "n/gpu=0",
            warning: #""devices[0].containerEdits.netDevices" and 1 more"#),
        Row(
            testDescription: "a misspelled field", specs: [single("path: /dev/zero, mode: 0666")],
            offered: "n/gpu=0", warning: "deviceNodes[0].mode"),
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

    @Test func `a GPU count offers no devices until the CDI spec exists`() throws {
        let folder = try TemporaryFolder()
        let path = folder.path + "/cdi"
        func read() -> DeviceCatalog {
            DeviceCatalog(folders: [path], areNamed: true) { Files.text($0) ?? "" }
        }
        let early = read()
        let inventory = DeviceInventory(early, counts: ["gpu": 2], expectsGPUSpec: true)
        #expect(inventory.counts.isEmpty && early.isCurrent)
        #expect(inventory.warnings.joined().contains("\(path) does not exist"))
        try Files.makeDirectory(path)
        try Files.write(Array(Self.nvidia.utf8), to: path + "/nvidia.yaml")
        #expect(!early.isCurrent)
        #expect(
            DeviceInventory(read(), counts: ["gpu": 2], expectsGPUSpec: true).devices.count == 2)
    }

    @Test(.needsContainers, .enabled(if: RunnerBench.hasGroups, "mknod needs root"))
    func `a GPU with numbers goes and comes with its device node`() throws {
        let folder = try TemporaryFolder()
        defer { withExtendedLifetime(folder) {} }
        let (specs, node) = (folder.path + "/cdi", folder.path + "/gpu")
        try Files.makeDirectory(specs)
        let text = Self.single("path: /dev/gpu, hostPath: \(node), type: c, major: 60, minor: 0")
        try Files.write(Array(text.utf8), to: specs + "/spec.yaml")
        var catalog = DeviceCatalog(folders: [specs]) { Files.text($0) ?? "" }
        for isPresent in [true, false, true] {
            try #require((isPresent ? mknod(node, S_IFCHR | 0o666, 60 << 8) : unlink(node)) == 0)
            #expect(!catalog.isCurrent)
            catalog = DeviceCatalog(folders: [specs]) { Files.text($0) ?? "" }
            let inventory = DeviceInventory(catalog, counts: [:])
            #expect(inventory.devices.count == (isPresent ? 1 : 0))
            #expect(inventory.warnings.joined().contains("\(node) does not exist") != isPresent)
        }
    }

    @Test(arguments: [0, 1])
    func `warnings about device nodes are bounded`(extra: Int) throws {
        let folder = try TemporaryFolder()
        let nodes = (0..<DeviceInventory.deviceWarningsMax + extra).map {
            "path: /dev/gpu\($0), hostPath: /dev/null, major: 60, minor: \($0)"
        }
        let text = Self.single(nodes.joined(separator: "}, {"))
        try Files.write(Array(text.utf8), to: folder.path + "/spec.yaml")
        let catalog = DeviceCatalog(folders: [folder.path]) { Files.text($0) ?? "" }
        withExtendedLifetime(folder) {}
        let warnings = DeviceInventory(catalog, counts: [:]).warnings
        #expect(warnings.count == DeviceInventory.deviceWarningsMax + extra)
        #expect(warnings.last?.contains("1 more such") == (extra == 1))
    }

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
