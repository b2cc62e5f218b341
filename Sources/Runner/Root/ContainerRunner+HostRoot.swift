extension ContainerRunner {
    /// Builds the root file system of tasks without an image; returns a note if `/etc` lacks files.
    ///
    /// Call it after `recover()`. A build failure is reported by the first task without an image.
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
