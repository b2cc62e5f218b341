import OperatingSystem

extension ContainerRunner {
    /// The cgroup v2 mount to hide from runtimes on a machine that uses v1.
    package var hiddenHierarchy: String? { runtime.processes.cgroups.hidden }

    /// Whether memory, processors and processes of tasks can be limited here.
    package var limitsResources: Bool { runtime.processes.cgroups.isUsable }

    /// Whether containers can be frozen here.
    package var canPause: Bool { runtime.processes.cgroups.canFreeze }

    /// A notice that an installed crun was skipped as too old; `nil` if none was.
    package var runtimeNotice: String? { RuntimeVersion.notice(for: configuration) }

    /// The user who runs a rootless node; `nil` for root.
    package var rootlessUser: RootlessUser? { configuration.rootlessUser }

    /// The host's software that is visible to tasks without an image.
    package var software: HostSoftware { configuration.software }
}
