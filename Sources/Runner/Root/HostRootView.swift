import Glibc

/// Reports which paths a task without an image would see, revealing nothing else of the host.
package final class HostRootView: Sendable {
    private let skeleton: @Sendable () -> String?
    private let host: String
    private let software: HostSoftware
    private let thread = BlockingQueue(width: 1)

    /// The machine, as `uname -m` prints it.
    package static var architecture: String {
        var system = utsname()
        uname(&system)
        return withUnsafeBytes(of: system.machine) {
            String(decoding: $0.prefix { $0 != 0 }, as: UTF8.self)
        }
    }

    /// Uses the root that `skeleton` returns; `host` is the prefix of the host's paths.
    package init(
        host: String = "", software: HostSoftware? = nil,
        skeleton: @escaping @Sendable () -> String?
    ) {
        self.skeleton = skeleton
        self.host = host
        self.software = software ?? HostSoftware(host: host)
    }

    /// The paths that a task would not find; all of them if there is no skeleton root.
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
