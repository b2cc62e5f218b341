import CShims
import Glibc

/// Gives a container's network namespace outbound connections and DNS, through slirp4netns.
package enum OutboundNetwork {
    private static let program = "slirp4netns"
    private static let device = "/dev/net/tun"
    /// The task's subnet; it is a range reserved for documentation, since slirp4netns's default,
    /// 10.0.2.0/24, could hide a real network.
    private static let subnet = "198.51.100.0/24"
    /// The address at which slirp4netns forwards DNS to the node's first name server.
    private static let nameServer = "198.51.100.3"
    /// 169.254.0.0/16, where clouds serve a machine's credentials.
    private static let linkLocal: (address: UInt32, mask: UInt32) = (0xA9FE_0000, 0xFFFF_0000)
    /// How long slirp4netns may take to set the network up.
    private static let startTimeMax: Duration = .seconds(30)

    /// Why outbound networks are unavailable here, and the remedy; `nil` if they are available.
    package static var obstacle: String? {
        guard Programs.locate(program) != nil else {
            return "\(program) is missing; install it with: apt-get install \(program)"
        }
        guard Descriptor(path: device, O_RDWR) == nil else { return nil }
        let remedy = errno == EACCES ? "chmod 666 \(device)" : "modprobe tun"
        return "\(Files.failure("open", device)); as root, run: \(remedy)"
    }

    /// Builds a task's `resolv.conf` from the node's, replacing the first name server with
    /// slirp4netns's DNS forwarder.
    ///
    /// The forwarder uses only the node's first server, so the other servers stay as fallbacks if
    /// the task can reach them.
    static func resolverSettings(from node: String) -> String {
        var (lines, hasServer) = (["nameserver \(nameServer)"], false)
        for line in node.split(separator: "\n") {
            let words = line.split(whereSeparator: \.isWhitespace)
            guard words.count > 1 else { continue }
            if ["search", "domain", "options", "sortlist"].contains(words[0]) {
                lines.append(String(line))
            } else if words[0] == "nameserver", !words[1].contains(":") {
                let isInReach = !["127.", "169.254.", "0."].contains(where: words[1].hasPrefix)
                if hasServer, isInReach { lines.append(String(line)) }
                hasServer = true
            }
        }
        return lines.joined(separator: "\n") + "\n"
    }

    /// Connects the network namespace of a container that is created but not yet started.
    ///
    /// - Parameters:
    ///   - process: The container's first process.
    ///   - lifeline: A pipe whose other end only the monitor holds. slirp4netns exits when
    ///     it closes, so it outlives the daemon but never the container.
    ///   - paths: The container's paths.
    ///   - launcher: The path of `magpie-launch`.
    /// - Throws: `RunnerError`; the caller ends the container, and slirp4netns with it.
    static func attach(
        to process: pid_t, lifeline: Descriptor, _ paths: ContainerPaths, launcher: String
    ) throws(RunnerError) {
        if let obstacle { throw RunnerError(obstacle) }
        let namespace = "/proc/\(process)/ns/net"
        try blockLinkLocal(in: namespace)
        let path = try Programs.find(program, package: program)
        let logPath = "\(paths.bundle)/network.log"
        let log = try Files.open(logPath, O_WRONLY | O_CREAT | O_TRUNC, to: "create")
        // Run slirp4netns in its own mount namespace. Its sandbox unmounts everything, and that
        // would propagate to the node's shared mounts; under systemd, all mounts are shared.
        let arguments =
            ["--nice", "--detach"] + resolverOptions + [
                "--", path, "--configure", "--mtu=65520", "--cidr=\(subnet)",
                "--disable-host-loopback", "--enable-sandbox", "--enable-seccomp", "--exit-fd=0",
                "--ready-fd=3", "--netns-type=path", namespace, "tap0",
            ]
        var slirp = Invocation(helper: launcher, arguments)
        (slirp.directory, slirp.input, slirp.output, slirp.errors) = ("/", lifeline, log, log)
        let ready = try slirp.pipe(\.extra)
        try slirp.start().wait()
        if ready.awaitInput(until: .now + startTimeMax), ready.read(atMost: 1) != nil { return }
        let output = Files.text(logPath)?.split(separator: "\n").suffix(3).joined(separator: "; ")
        throw RunnerError("\(program) did not start: \(output ?? "")")
    }

    /// Options that bind-mount `resolv.conf` if it links to a file that slirp4netns cannot see.
    private static var resolverOptions: [String] {
        let link = "/etc/resolv.conf"
        guard let target = Files.linkTarget(link), Files.exists(link) else { return [] }
        let (names, real) = (Files.components(ofLink: target, in: ["etc"]), Files.realPath(link))
        let isReached = Files.path(names) == real && ["etc", "run"].contains(names.first)
        return isReached ? [] : ["--cover", real, link]
    }

    /// Blocks link-local addresses in the task's routing table, since slirp4netns has no filter.
    private static func blockLinkLocal(in path: String) throws(RunnerError) {
        let namespace = try Files.open(path)
        let socket = Descriptor(magpie_socket_in(namespace.number, AF_INET))
        guard let socket else { throw Files.failure("create a socket in", path) }
        guard magpie_add_unreachable_route(socket.number, linkLocal.address, linkLocal.mask) == 0
        else {
            throw Files.failure("block link-local addresses in", path)
        }
    }
}
