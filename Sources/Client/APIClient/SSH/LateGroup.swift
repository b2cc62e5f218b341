import Glibc
import OperatingSystem

/// Adds a Unix group that the user joined after login to the bridge, as ssh logins can last hours.
enum LateGroup {
    private static let sg = "/usr/bin/sg"

    /// Replaces this process with a bridge that has the socket's group, if the user is listed in it.
    static func acquire(for socket: String) {
        var status = stat()
        guard getenv("MAGPIE_BRIDGE") == nil, access(socket, W_OK) != 0, stat(socket, &status) == 0,
            let user = getpwuid(getuid()).map({ String(cString: $0.pointee.pw_name) }),
            let primary = group(getgid()), let wanted = group(status.st_gid),
            wanted.members.contains(user)
        else { return }
        setenv("MAGPIE_BRIDGE", Files.realPath("/proc/self/exe"), 1)
        setenv("MAGPIE_BRIDGE_GROUP", primary.name, 1)
        // The second sg restores the primary group, which the user's tasks get.
        let command =
            #"exec \#(sg) "$MAGPIE_BRIDGE_GROUP" -c 'exec "$MAGPIE_BRIDGE" \#(SSHBridge.argument)'"#
        _ = Invocation([sg, wanted.name, "-c", command]).replaceCaller()
    }

    private static func group(_ id: gid_t) -> (name: String, members: [String])? {
        guard let entry = getgrgid(id)?.pointee else { return nil }
        var members: [String] = []
        while let member = entry.gr_mem[members.count] { members.append(String(cString: member)) }
        return (String(cString: entry.gr_name), members)
    }
}
