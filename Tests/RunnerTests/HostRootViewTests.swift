import Glibc
import TestSupport
import Testing

@testable import Runner

/// A node reports which system files a task would see.
@Suite(.sharesCore, .timeLimit(.minutes(30))) struct HostRootViewTests {
    @Test func `links are followed inside the task's root, and the rest of the host is hidden`()
        async throws
    {
        let folder = try TemporaryFolder()
        let host = Files.realPath(folder.path) + "/host"
        for directory in ["/usr/bin", "/home/ann", "/etc/alternatives"] {
            try Files.makeDirectory(host + directory, mode: 0o755)
        }
        for file in ["/usr/bin/python3.11", "/home/ann/notes", "/etc/shadow"] {
            try Files.write([1], to: host + file)
        }
        for (path, target) in [
            "/usr/bin/python3": "/etc/alternatives/python3", "/usr/bin/gone": "python2",
            "/etc/alternatives/python3": "/usr/bin/python3.11", "/usr/bin/loop": "loop",
            "/usr/bin/private": "/home/ann/notes",
        ] { symlink(target, host + path) }
        let skeletons = try HostRootfs(directory: folder.path + "/skeletons", host: host)
        let view = HostRootView(host: host) { try? skeletons.acquire(for: nil) }
        let present = ["/usr/bin/python3.11", "/usr/bin/python3", "/bin/python3", "/usr/bin"]
        let missing = [
            "/usr/bin/python3.12", "/usr/bin/gone", "/usr/bin/loop", "/usr/bin/private",
            "/home/ann/notes", "/usr/../home/ann", "/etc/shadow", host + "/home/ann/notes",
        ]
        #expect(await view.missing(present + missing) == missing)
        #expect(await HostRootView { nil }.missing(present) == present)
        withExtendedLifetime(folder) {}
    }
}
