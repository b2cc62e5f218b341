extension ContainerRunner {
    /// Builds the root file system for tasks without an image; returns a note if files of the
    /// host's `/etc` were left out.
    ///
    /// Call this after `recover()`. If the build fails, the first task without an image reports it.
    package func describeHostRoot() -> String? {
        guard configuration.rootfs == nil, let root = try? prepareHostRoot(),
            let lines = Files.text(root + HostRootfs.omissionsPath)?.split(separator: "\n"),
            let first = lines.first
        else { return nil }
        return
            "tasks without an image lack \(lines.count) of the settings in /etc, such as \(first); "
            + "'client run cat \(HostRootfs.omissionsPath)' lists them"
    }
}
