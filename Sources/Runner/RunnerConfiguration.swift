package import Model

/// What a runner needs to know about its machine and its operator's wishes.
package struct RunnerConfiguration: Sendable {
    /// The node's data directory; logs and writable layers live below it.
    package var dataDirectory: String
    /// Where bundles, sockets and exit files live; gone after a reboot.
    package var runDirectory: String
    /// The OCI runtime.
    package var runtime: String
    /// Whether it is runc, which differs from crun here and there.
    var isRunc: Bool { runtime.hasSuffix("runc") }
    /// The container monitor.
    package var conmon: String
    /// The launcher that gives the monitor a mount namespace.
    package var launcher: String
    /// The process that ends containers when the node's lease ends.
    package var guardProgram: String
    /// The program that runs the members of a chunk; a node without it leaves such chunks to others.
    package var chunkProgram = try? Programs.own("magpie-chunk")
    /// The client that tasks get; `nil` if it is not installed.
    package var clientProgram = try? Programs.own("client")
    /// The seccomp profile, in the format of containers-common.
    package var seccompProfile: String
    /// A directory that takes the place of the host's root file system.
    package var rootfs: String?
    /// Directories below which volumes and root file systems of tasks may be.
    package var volumesAllowed: [String]
    /// What tasks without an image see of the host.
    package var software = HostSoftware()
    /// Capabilities beyond the usual ones that tasks may have, or `ALL`.
    package var capabilitiesAllowed: [String] = []
    /// Whether tasks may have the node's own network.
    package var allowsHostNetwork = false
    /// Whether tasks may have a network of their own with connections out.
    package var allowsOutboundNetwork = false
    /// The CPU and memory that all tasks may use together; with `nil`, only the machine bounds these,
    /// the disk and the processes.
    package var capacity: Resources?
    /// How many processes and threads all tasks may have; `nil` for a share of the machine's.
    var processCountMax: UInt64?
    /// The devices that containers can be given.
    package var devices = DeviceInventory()
    /// The node's name, shown to tasks.
    package var nodeName: String
    /// How much of each task's output is kept, in bytes of its log; older output goes first.
    package var logSizeBytesMax = RunnerConfiguration.logSizeBytesUsual
    /// How large a log may grow while somebody has yet to read it, in bytes.
    var logUnreadSizeBytesMax: UInt64 = 1 << 30

    /// How much unpacked trees may take while no task uses them; `nil` for a quarter of the disk.
    package var unpackedSizeBytesMax: UInt64?

    /// Whose node it is, when it is not root's.
    package var rootlessUser = RootlessUser.current

    /// The cgroup that systemd has delegated to that user.
    var delegatedGroup = RootlessUser.current == nil ? nil : DelegatedGroup.current
    /// How long nobody may ask for anything before a call ends by itself.
    var execSilenceMax = ExecSessionCommand.silenceMax

    /// How long the runtime may take to make a container; one that takes longer is as good as hung.
    var makeTimeMax = Programs.stepTimeMax

    /// Where the seccomp profile is.
    static let seccompProfileUsual = PortableBuild.hostOrBundled(
        "/usr/share/containers/seccomp.json")
    /// How many containers are made at a time.
    package static let createsMax = 4
    /// How many segments a log is divided into; see `LogRotator` for which of them stay.
    package static let logSegmentsMax = 4
    /// How large the log of one task grows unless the operator says otherwise, in bytes.
    package static let logSizeBytesUsual: UInt64 = 40 << 20
    /// How large the log that a chunk's members share grows, unless one task's may be larger.
    static let chunkLogSizeBytesMax: UInt64 = 1 << 30
    /// The smallest bound that an operator can set for a log, in bytes.
    package static let logSizeBytesMin: UInt64 = 256 << 10
    /// How much more than usual a log holds for a reader that may never come, in bytes.
    static let logAwaitedSizeBytesMax: UInt64 = 24 << 20
    /// How much of the disk must be free for logs that are larger than usual, in bytes: several times
    /// what is left of a disk that a node calls full.
    static let logRoomBytesMin: UInt64 = 256 << 20

    /// Finds the programs on the PATH, and picks the usual directories.
    ///
    /// - Throws: `RunnerError` naming the program that is missing and the package that has it.
    package init(
        dataDirectory: String, nodeName: String, runtime: String? = nil, rootfs: String? = nil,
        volumesAllowed: [String] = []
    ) throws(RunnerError) {
        self.dataDirectory = dataDirectory
        self.nodeName = nodeName
        self.rootfs = rootfs
        self.volumesAllowed = volumesAllowed
        self.runtime = try Programs.runtime(runtime)
        conmon = try Programs.monitor()
        launcher = try Programs.own("magpie-launch")
        guardProgram = try Programs.own("magpie-guard")
        seccompProfile = RunnerConfiguration.seccompProfileUsual
        guard Files.exists(seccompProfile) else {
            throw RunnerError(
                "the seccomp profile \(seccompProfile) is missing, and containers cannot run "
                    + "without it; install it with: apt-get install "
                    + "golang-github-containers-common")
        }
        runDirectory = RunnerConfiguration.runDirectory(for: dataDirectory)
    }

    /// How much of a log is kept, in bytes: a task's share for each member, within a bound.
    func logSizeBytesMax(memberCount: Int?) -> UInt64 {
        let shares = min(logSizeBytesMax, Self.chunkLogSizeBytesMax) * UInt64(memberCount ?? 1)
        return max(logSizeBytesMax, min(shares, Self.chunkLogSizeBytesMax))
    }

    /// How large one segment of a log grows before it is rotated, in bytes.
    var logSegmentSizeBytesMax: UInt64 {
        max(logSizeBytesMax, RunnerConfiguration.logSizeBytesMin)
            / UInt64(RunnerConfiguration.logSegmentsMax)
    }

    /// Where the containers of a data directory keep what a reboot may wipe out.
    package static func runDirectory(for dataDirectory: String) -> String {
        RootlessUser.current == nil
            ? "/run/magpie/\(hash(Files.realPath(dataDirectory)))"
            : rootlessRunDirectory(for: dataDirectory)
    }

    /// The same for an ordinary user, who has no `/run`: named by the boot of the machine.
    ///
    /// Not below `$XDG_RUNTIME_DIR`, which goes when the user logs out while containers run on, and
    /// which a daemon that is started another way does not find.
    package static func rootlessRunDirectory(for dataDirectory: String) -> String {
        "\(Files.realPath(dataDirectory))/run/\(hash(Files.bootID))"
    }

    private static func hash(_ text: String) -> String { String(text.utf8.fnv1a(), radix: 16) }

    /// The name of the node's control group; for root's node that of its directory below `/run`, too.
    var groupName: String {
        guard rootlessUser == nil else {
            return RunnerConfiguration.hash(Files.realPath(dataDirectory))
        }
        return runDirectory.split(separator: "/").last.map(String.init) ?? "node"
    }

    /// The node's control group.
    var nodeGroup: String { "\(delegatedGroup ?? "")/magpie-\(groupName)" }
    /// Whether containers get cgroups.
    var hasGroups: Bool { rootlessUser == nil || delegatedGroup != nil }
    /// The cgroup of all tasks that did not name their memory.
    var sharedGroup: String { "\(nodeGroup)/shared" }
}

/// Why the runner could not do something: subject, operation and cause, for people.
package typealias RunnerError = SystemError
