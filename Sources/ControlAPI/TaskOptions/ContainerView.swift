import Model

/// The container's options as the API takes and shows them; absent fields take their defaults.
///
/// Each property has an entry in `options`.
package struct ContainerView: Hashable, Sendable {
    /// The user to run as: `USER[:GROUP]`, by name or numeric ID.
    package var user: String?
    /// The container's host name.
    package var hostname: String?
    /// Replaces the image's entrypoint; `[]` for none.
    package var entrypoint: [String]?
    /// The stop signal, by name or number.
    package var stopSignal: String?
    /// `none`, `outbound` or `host`.
    package var network: String?
    /// The tmpfs mounts, each as `PATH[:size=SIZE]`.
    package var tmpfs: [String]?
    /// Whether the task runs in a private user namespace.
    package var userns: Bool?
    /// Whether the root file system is read-only.
    package var readOnly: Bool?
    /// Capabilities to drop, or `ALL`.
    package var capDrop: [String]?
    /// Capabilities to add, or `ALL`.
    package var capAdd: [String]?
    /// The process resource limits, each as `NAME=SOFT[:HARD]`.
    package var ulimits: [String]?
    /// Bytes of shared memory.
    package var shmSize: UInt64?
    /// Bytes that the task may write to its root file system.
    package var disk: UInt64?
    /// Whether the task may run where a limit cannot be enforced.
    package var bestEffort: Bool?
    /// Whether the container gets the `client` program, and API access as the task's submitter.
    package var withClient: Bool?

    static let options: [TaskOption] = [
        TaskOption(
            "user", .init("user", short: "u", value: "user[:group]"),
            view: \.container.user, spec: \.options.user, type: .user,
            help: "Run as USER[:GROUP]: IDs, or names from the task's root file system "
                + "(default: the image's user, or root)."),
        TaskOption(
            "hostname", .init("hostname", value: "name"),
            view: \.container.hostname, spec: \.options.hostname, type: .hostname,
            help: "Host name of the container, or @node for its node's name (default: magpie)."),
        TaskOption(
            "entrypoint", .init("entrypoint", value: "program"),
            view: \.container.entrypoint, spec: \.options.entrypoint, type: .entrypoint,
            help: "Override the image's entrypoint. An empty value removes it."
        ).only(.commands),
        TaskOption(
            "stop_signal", .init("stop-signal", value: "signal"),
            view: \.container.stopSignal, spec: \.options.stopSignal, type: .signal,
            help: "Signal that stops the task, by name or number (default: the image's, or TERM)."
        ).only(.commands),
        TaskOption(
            "network", .init("network", value: "mode"),
            view: \.container.network, spec: \.options.network,
            type: .choice([("none", NetworkMode.none), ("outbound", .outbound), ("host", .host)]),
            help: "Network mode: none (loopback only), outbound (connections out and DNS) or host. "
                + "The node must allow the last two (default: none, or the node's --default-network)."
        ),
        TaskOption(
            "tmpfs", .init("tmpfs", value: "mount"),
            view: \.container.tmpfs, spec: \.options.tmpfs, type: .tmpfs,
            help: "Mount an empty in-memory file system: PATH[:size=SIZE]."),
        TaskOption(
            "userns", .init("userns"),
            view: \.container.userns, spec: \.options.hasUserNamespace, type: .flag,
            help: "Run in a private user namespace, so that root in the container is unprivileged "
                + "on the node. Cannot be combined with the host network."),
        TaskOption(
            "read_only", .init("read-only"),
            view: \.container.readOnly, spec: \.options.isRootReadOnly, type: .flag,
            help: "Mount the root file system read-only."),
        TaskOption(
            "cap_drop", .init("cap-drop", value: "capability"),
            view: \.container.capDrop, spec: \.options.capabilitiesDropped, type: .capabilities,
            help: "Drop a Linux capability, such as CHOWN, or ALL."),
        TaskOption(
            "cap_add", .init("cap-add", value: "capability"),
            view: \.container.capAdd, spec: \.options.capabilitiesAdded, type: .capabilities,
            help: "Add a Linux capability, such as NET_RAW, or ALL. The node must allow it."
        ).reachingOutside,
        TaskOption(
            "ulimits", .init("ulimit", value: "limit"),
            view: \.container.ulimits, spec: \.options.ulimits, type: .ulimits,
            help: "Set a process limit: NAME=SOFT[:HARD], such as nofile=1024:2048."),
        TaskOption(
            "shm_size", .init("shm-size", value: "size"),
            view: \.container.shmSize, spec: \.options.shmSizeBytes, type: .size(atLeast: 4 << 10),
            help: "Size of /dev/shm (default: as much as the task's memory)."
        ).retriable,
        TaskOption(
            "disk", .init("disk", value: "size"),
            view: \.container.disk, spec: \.options.diskBytes, type: .size(atLeast: 1 << 20),
            help: "Limit the data written to the root file system (default: no limit)."
        ).retriable,
        TaskOption(
            "best_effort", .init("best-effort"),
            view: \.container.bestEffort, spec: \.options.isBestEffort, type: .flag,
            help: "Also run on nodes that cannot enforce a limit. The task's status reports it."),
        TaskOption(
            "with_client", .init("with-client"),
            view: \.container.withClient, spec: \.options.hasClient, type: .flag,
            help:
                "Give the task the client, with which it can submit and manage tasks as you, with "
                + "the role user."
        ).reachingOutside,
    ]
}

// MARK: Types that only these options use

extension OptionType<String, String> {
    /// The option type for `USER[:GROUP]`, which `ExecRequest` uses too.
    static let user = text.requiring(
        { text in
            let parts = text.split(separator: ":", omittingEmptySubsequences: false)
            return (1...2).contains(parts.count) && parts.allSatisfy { !$0.isEmpty }
                && text.utf8.count <= 255 && !text.contains(where: \.isWhitespace)
        }, else: { "\($0) is not USER[:GROUP]; use names or numeric IDs" }
    ).accepting("maxLength", 255).accepting(pattern: #"^[^:\s]+(:[^:\s]+)?$"#)

    fileprivate static let capability = text.accepting(
        pattern: "^(\(Capabilities.all.anyCasePattern)|(\("CAP_".anyCasePattern))?("
            + Capabilities.names.map { String($0.dropFirst(4)).anyCasePattern }
            .joined(separator: "|") + "))$")

    fileprivate static let hostname =
        text.documenting("maxLength", ContainerOptions.hostnameSizeBytesMax)
        .accepting(pattern: "^([A-Za-z0-9][A-Za-z0-9.-]*|@node)$")
        .requiring({ isHostname($0) || $0 == ContainerOptions.nodeHostname }) {
            "\($0) is not a valid host name; use 1 to \(ContainerOptions.hostnameSizeBytesMax) "
                + "letters, digits, '.' or '-', starting with a letter or digit"
        }

    private static func isHostname(_ text: String) -> Bool {
        (1...ContainerOptions.hostnameSizeBytesMax).contains(text.utf8.count)
            && text.first != "-" && text.first != "."
            && text.utf8.allSatisfy {
                ($0 | 32 >= UInt8(ascii: "a") && $0 | 32 <= UInt8(ascii: "z"))
                    || (UInt8(ascii: "0")...UInt8(ascii: "9")).contains($0)
                    || $0 == UInt8(ascii: ".") || $0 == UInt8(ascii: "-")
            }
    }
}

extension OptionType<String, Int32> {
    fileprivate static let signal = parsed(Quantities.signal) { "\($0)" }
        .accepting(component: "SignalName")
}

extension OptionType<[String], [String]> {
    /// The `entrypoint` option's type: a list in JSON, and one word on the command line.
    ///
    /// An empty list differs from an absent one.
    fileprivate static let entrypoint = Self(
        schema: list(of: .text).schema, parse: { $0 }, format: { [[$0.joined(separator: " ")]] },
        read: { $0 == [""] ? [] : $0 }, show: { $0 }
    ).accepting("maxItems", ContainerOptions.listCountMax)
        .accepting(
            "items", #"{"type": "string", "maxLength": \#(ContainerOptions.textSizeBytesMax)}"#)

    /// A list of capabilities, normalised to sorted, unique full names, or to `ALL` alone.
    fileprivate static let capabilities: Self = list(of: .capability).converted(
        read: { (texts) throws(InvalidInput) in
            var names: Set<String> = []
            for text in texts {
                guard let name = Capabilities.name(text) else {
                    throw InvalidInput(
                        "unknown capability \(text); use a name such as NET_RAW, or ALL")
                }
                names.insert(name)
            }
            return names.contains(Capabilities.all) ? [Capabilities.all] : names.sorted()
        }, show: { $0 })
}

extension OptionType<String, TmpfsMount> {
    fileprivate static let mount = parsed(Quantities.tmpfs) {
        $0.target + ($0.sizeBytes.map { ":size=\($0)" } ?? "")
    }
    .accepting(
        pattern: #"^/+[^/:][^:]*(:size=\s*\+?[0-9.][^:]*)?$"#,
        except: #"^/+(proc|sys)([/:]|$)|^[^:]*/\.\.?([/:]|$)"#)
}

extension OptionType<String, Ulimit> {
    private static let valuePattern = #"(unlimited|-1|\+?[0-9]+|-0+)"#

    fileprivate static let limit = parsed(Quantities.ulimit) { limit in
        let values = [limit.soft, limit.hard].map { $0 == .max ? "unlimited" : "\($0)" }
        return "\(limit.kind.name)=\(values.joined(separator: ":"))"
    }
    .accepting(
        pattern: "^(\(Ulimit.Kind.allCases.map(\.name).joined(separator: "|")))="
            + "\(valuePattern)(:\(valuePattern))?$")
}

extension OptionType<[String], [TmpfsMount]> {
    fileprivate static let tmpfs = list(of: .mount)
        .accepting("maxItems", ContainerOptions.listCountMax)
        .requiring(
            { $0.count <= ContainerOptions.listCountMax },
            else: { _ in "too many mounts; the limit is \(ContainerOptions.listCountMax)" })
}

extension OptionType<[String], [Ulimit]> {
    fileprivate static let ulimits = list(of: .limit).accepting("uniqueItems", true).requiring(
        { Set($0.map(\.kind)).count == $0.count },
        else: { _ in "a limit is set more than once" })
}
