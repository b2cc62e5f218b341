extension ContainerRunner {
    /// Builds the root for tasks without an image; returns a note if its `/etc` omits files.
    ///
    /// Call it after `recover()`. A failure is reported by the first task that needs that root.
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
