import Glibc
import Model
import TestSupport
import Testing

@testable import Runner

/// Which files of the host's `/etc` a task sees, tested on fake host directories.
@Suite(.sharesCore, .timeLimit(.minutes(30))) struct HostRootfsTests {
    private let folder: TemporaryFolder
    private let host: String
    private let skeletons: HostRootfs

    init() throws {
        folder = try TemporaryFolder()
        host = Files.realPath(folder.path) + "/host"
        skeletons = try HostRootfs(directory: folder.path + "/skeletons", host: host)
    }

    private func parent(of path: String) throws {
        try Files.makeDirectory(host + Files.path(Files.components(path).dropLast()), mode: 0o755)
    }

    private func file(_ path: String, _ text: String = "x", mode: mode_t = 0o644) throws {
        try parent(of: path)
        try Files.write(Array(text.utf8), to: host + path)
        chmod(host + path, mode)
    }

    private func link(_ path: String, to target: String) throws {
        try parent(of: path)
        symlink(target, host + path)
    }

    /// What a task reads at a path.
    private func text(_ path: String, for container: ContainerID? = nil) throws -> String? {
        var tree = RootTree(try skeletons.acquire(for: container))
        tree.mount(host + "/usr", at: "/usr", isReadOnly: true)
        return tree.read(path, limit: 100).map { String(decoding: $0, as: UTF8.self) }
    }

    @Test func `links from usr into etc work, through any number of steps`() throws {
        try file("/etc/tool/tool.conf", "tool")
        try link("/usr/lib/tool/conf", to: "../../../etc/tool")
        try file("/etc/pki/ca-trust/extracted/bundle.pem", "certificates")
        try link("/etc/pki/tls/certs/ca-bundle.crt", to: "/etc/pki/ca-trust/extracted/bundle.pem")
        try link("/etc/ssl/certs", to: "../pki/tls/certs")
        try file("/etc/authselect/nsswitch.conf", "files")
        try link("/etc/nsswitch.conf", to: "authselect/nsswitch.conf")
        try file("/var/db/zone", "Tokyo")
        try link("/etc/localtime", to: "../var/db/zone")
        try link("/etc/loop", to: "loop")
        try link("/usr/lib/loop", to: "/etc/loop/x")
        #expect(try text("/usr/lib/tool/conf/tool.conf") == "tool")
        #expect(try text("/etc/ssl/certs/ca-bundle.crt") == "certificates")
        #expect(try text("/etc/nsswitch.conf") == "files")
        #expect(try text("/etc/localtime") == "Tokyo")
    }

    @Test func `secrets stay hidden, also where usr links to them`() throws {
        try file("/etc/shadow", mode: 0o640)
        try file("/etc/app/database.yml")
        try file("/etc/tool/open")
        try file("/etc/tool/owner-only", mode: 0o600)
        try file("/etc/tool/closed/inner")
        chmod(host + "/etc/tool/closed", 0o750)
        try file("/etc/tool/server.pem", "-----BEGIN EC PRIVATE KEY-----")
        try file("/etc/pki/tls/private/any")
        try file("/etc/maven/settings.xml")
        let secrets = [
            "/etc/shadow", "/etc/tool/owner-only", "/etc/tool/closed/inner", "/etc/tool/server.pem",
            "/etc/pki/tls/private/any", "/etc/maven/settings.xml",
        ]
        for (index, target) in (secrets + ["/etc/tool", "/etc"]).enumerated() {
            try link("/usr/share/links/\(index)", to: target)
        }
        #expect(try text("/etc/tool/open") == "x")
        for path in secrets + ["/etc/app/database.yml"] {
            #expect(try text(path) == nil, "\(path)")
        }
        let list = Files.text(try skeletons.acquire(for: nil) + HostRootfs.omissionsPath) ?? ""
        for line in [
            #""/etc/tool/owner-only" (not readable"#, #""/etc/tool/closed" (not readable"#,
            #"server.pem" (holds a private key)"#, #"settings.xml" (its name"#,
        ] {
            #expect(list.contains(line), "\(list)")
        }
        #expect(!list.contains("/open") && !list.contains("inner"))
    }

    @Test func `GPU vendors' folders in opt are shown, if they are public`() throws {
        for name in ["rocm-6.4.0", "amdgpu", "cuda", "payroll"] { try file("/opt/\(name)/x") }
        try link("/opt/rocm", to: "rocm-6.4.0")
        try link("/opt/rocm-gone", to: "nowhere")
        chmod(host + "/opt/cuda", 0o750)
        #expect(
            HostSoftware(host: host).binds == [
                "/usr", "/opt/amdgpu", "/opt/rocm", "/opt/rocm-6.4.0",
            ])
    }

    @Test func `the next task sees what changed, and a running one keeps its files`() throws {
        let running = ContainerID(task: TaskID(Wide128(high: 1, low: 1)), token: .zero)
        try file("/etc/passwd", "before")
        let first = try skeletons.acquire(for: running)
        #expect(try skeletons.acquire(for: nil) == first)
        try file("/etc/passwd", "afterwards")
        #expect(try text("/etc/passwd") == "afterwards")
        #expect(Files.text(first + "/etc/passwd") == "before")
        skeletons.release(running)
        try file("/etc/new/conf", "installed")
        try link("/usr/share/new/conf", to: "/etc/new/conf")
        #expect(try text("/usr/share/new/conf") == "installed")
        #expect(Files.names(in: folder.path + "/skeletons").count == 1)
    }

    @Test func `a file past the size bound is left out`() throws {
        for (name, extra) in [("fits", 0), ("large", 1)] {
            try file("/etc/fonts/\(name)")
            truncate("\(host)/etc/fonts/\(name)", EtcCopy.fileSizeBytesMax + extra)
        }
        #expect(try text("/etc/fonts/fits") != nil)
        #expect(try text("/etc/fonts/large") == nil)
    }
}
