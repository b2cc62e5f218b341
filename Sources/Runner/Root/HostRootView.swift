import Glibc

/// Reports which paths a task without an image would see, revealing nothing else of the host.
package final class HostRootView: Sendable {
    private let skeleton: @Sendable () -> String?
    private let host: String
    private let software: HostSoftware
    private let thread = BlockingQueue(width: 1)

    /// The CPU architecture, as `uname -m` prints it.
    package static var architecture: String {
        var system = utsname()
        uname(&system)
        return withUnsafeBytes(of: system.machine) {
            String(decoding: $0.prefix { $0 != 0 }, as: UTF8.self)
        }
    }

    /// Creates a view of the default root file system, whose folder `skeleton` returns.
    ///
    /// `host` is prepended to every host path.
    package init(
        host: String = "", software: HostSoftware? = nil,
        skeleton: @escaping @Sendable () -> String?
    ) {
        self.skeleton = skeleton
        self.host = host
        self.software = software ?? HostSoftware(host: host)
    }

    /// Returns those of `paths` that a task without an image would not find; returns all of them if
    /// the default root file system is unavailable.
    package func missing(_ paths: [String]) async -> [String] {
        await thread.run { [self] in
            guard var tree = skeleton().map({ RootTree($0) }) else { return paths }
            for bind in software.binds {
                tree.mount(host + bind, at: bind, isReadOnly: true)
            }
            return paths.filter { tree.entry($0) == nil }
        }
    }
}
