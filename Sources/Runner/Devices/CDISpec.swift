/// One file of the Container Device Interface: devices, and what a container needs to use them.
///
/// Source: Container Device Interface Specification 0.7.0, "CDI JSON Specification".
struct CDISpec: Sendable {
    /// The changes that a CDI spec makes to a container's configuration.
    struct Edits: Sendable {
        var environment: [String] = []
        var nodes: [Node] = []
        var mounts: [OCIConfiguration.Mount] = []
        var hooks: [Hook] = []
        var groups: [UInt32] = []
    }

    /// A device node; missing fields come from the host's file.
    struct Node: Sendable {
        var path: String
        var hostPath: String
        var type: String?
        var major: UInt32?
        var minor: UInt32?
        var fileMode: UInt32?
        var uid: UInt32?
        var gid: UInt32?
        /// The cgroup access rights, a subset of `rwm`.
        var permissions: String
    }

    /// A program that the runtime runs at one stage of the container's lifecycle.
    struct Hook: Equatable, Sendable {
        var stage: String
        var call: OCIConfiguration.Hook
    }

    /// `VENDOR/CLASS`, such as `nvidia.com/gpu`.
    let kind: String
    /// Each device name with its edits; a name may be an alias, or cover several devices.
    let devices: [(name: String, edits: Edits)]
    /// The edits applied once if any of the devices is used.
    let edits: Edits
    /// The paths of unsupported fields, such as `intelRdt`, `netDevices` and misspellings.
    let ignored: [String]

    /// The most entries of any list; NVIDIA's IMEX channels are 2,048 device nodes.
    static let listCountMax = 4_096

    /// Parses and validates JSON or YAML.
    init(text: String) throws(RunnerError) {
        let root = try SpecValue(text: text)
        _ = try root.required("cdiVersion").text()
        kind = try root.required("kind").text("VENDOR/CLASS, such as nvidia.com/gpu") {
            let parts = $0.split(separator: "/", omittingEmptySubsequences: false)
            return parts.count == 2 && parts.allSatisfy(CDISpec.isName)
        }
        edits = try Edits(root.field("containerEdits"))
        devices = try root.list("devices") { (device) throws(RunnerError) in
            let name = try device.required("name")
                .text("letters, digits, '_', '-', '.' or ':'") { CDISpec.isName($0[...]) }
            return (name, try Edits(device.field("containerEdits")))
        }
        let holders = try root.list("devices") { $0 }
        var ignored = root.fields(besides: [
            "cdiVersion", "kind", "annotations", "devices", "containerEdits",
        ])
        ignored += holders.flatMap {
            $0.fields(besides: ["name", "annotations", "containerEdits"])
        }
        for holder in [root] + holders {
            guard let edits = try holder.field("containerEdits") else { continue }
            ignored += try CDISpec.ignored(inEdits: edits)
        }
        self.ignored = ignored
        guard !devices.isEmpty else { throw RunnerError("it lists no devices") }
        guard Set(devices.map(\.name)).count == devices.count else {
            throw RunnerError("it has two devices with the same name")
        }
    }

    /// Makes a spec for NVIDIA cards that lists only their device nodes.
    init(cards: [(name: String, minor: UInt64)]) {
        (kind, edits, ignored) = ("nvidia.com/gpu", Edits(), [])
        devices = cards.map { ($0.name, Edits(nodes: [Node("/dev/nvidia\($0.minor)")])) }
    }

    /// The resource name of the spec's devices: the CLASS part of `kind`.
    var resource: String { kind.drop { $0 != "/" }.dropFirst().lowercased() }

    private static func ignored(inEdits edits: SpecValue) throws(RunnerError) -> [String] {
        let lists: [(name: String, fields: [String])] = [
            (
                "deviceNodes",
                [
                    "path", "hostPath", "type", "major", "minor", "fileMode", "uid", "gid",
                    "permissions",
                ]
            ),
            ("mounts", ["hostPath", "containerPath", "type", "options"]),
            ("hooks", ["hookName", "path", "args", "env", "timeout"]),
        ]
        var found = edits.fields(besides: lists.map(\.name) + ["env", "additionalGids"])
        for list in lists {
            found += try edits.list(list.name) { $0.fields(besides: list.fields) }.joined()
        }
        // The CDI specification says that group 0 is ignored.
        let groups = try edits.list("additionalGids") { (id) throws(RunnerError) in try id.number()
        }
        return found + (groups.contains(0) ? ["additionalGids: 0"] : [])
    }

    private static func isName(_ text: Substring) -> Bool {
        !text.isEmpty
            && text.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "_-.:".contains($0)) }
    }
}

extension CDISpec.Edits {
    fileprivate init(_ value: SpecValue?) throws(RunnerError) {
        self.init()
        guard let value else { return }
        environment = try value.variables()
        nodes = try value.list("deviceNodes", CDISpec.Node.init)
        mounts = try value.list("mounts", OCIConfiguration.Mount.init)
        hooks = try value.list("hooks", CDISpec.Hook.init)
        groups = try value.list("additionalGids") { (id) throws(RunnerError) in try id.number() }
            .filter { $0 != 0 }
    }
}

extension CDISpec.Node {
    /// A device node with the same path and settings as on the host.
    init(_ path: String) { self.init(path: path, hostPath: path, permissions: "rwm") }

    fileprivate init(_ value: SpecValue) throws(RunnerError) {
        path = try value.required("path").absolutePath()
        hostPath = try value.field("hostPath")?.absolutePath() ?? path
        type = try value.field("type")?.text("b, c, u or p") { ["b", "c", "u", "p"].contains($0) }
        major = try value.field("major")?.number()
        minor = try value.field("minor")?.number()
        fileMode = try value.field("fileMode")?.number()
        uid = try value.field("uid")?.number()
        gid = try value.field("gid")?.number()
        let access = try value.field("permissions")?.text("some of r, w and m, or none") {
            $0 == "none" || $0.allSatisfy("rwm".contains)
        }
        permissions = access == "none" ? "" : access.flatMap { $0.isEmpty ? nil : $0 } ?? "rwm"
    }
}

extension CDISpec.Hook {
    private static let stages = [
        "prestart", "createRuntime", "createContainer", "startContainer", "poststart", "poststop",
    ]

    fileprivate init(_ value: SpecValue) throws(RunnerError) {
        stage = try value.required("hookName")
            .text("one of \(Self.stages.joined(separator: ", "))", where: Self.stages.contains)
        let path = try value.required("path").absolutePath()
        let arguments = try value.list("args") { (word) throws(RunnerError) in try word.text() }
        call = OCIConfiguration.Hook(
            path: path, args: arguments.isEmpty ? [path] : arguments, env: try value.variables(),
            timeout: try (value.field("timeout")?.number()).flatMap { $0 > 0 ? $0 : nil })
    }
}

extension OCIConfiguration.Mount {
    fileprivate init(_ value: SpecValue) throws(RunnerError) {
        destination = try value.required("containerPath").absolutePath()
        type = try value.field("type")?.text() ?? "bind"
        options = try value.list("options") { (option) throws(RunnerError) in try option.text() }
        source = ""
        if ["bind", "none", ""].contains(type), !isBind { options.append("rbind") }
        let host = try value.required("hostPath")
        source = try isBind ? host.absolutePath() : host.text()
    }

    /// Whether this is a bind mount of a host path.
    var isBind: Bool { options.contains("bind") || options.contains("rbind") }
}

extension SpecValue {
    fileprivate func variables() throws(RunnerError) -> [String] {
        try list("env") { (variable) throws(RunnerError) in
            try variable.text("NAME=VALUE") { $0.utf8.dropFirst().contains(UInt8(ascii: "=")) }
        }
    }
}
