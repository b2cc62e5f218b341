import Glibc
import OperatingSystem

/// Gives the ssh bridge a Unix group that the user joined after logging in.
///
/// An ssh login can last for hours, and keeps the groups that it started with.
enum LateGroup {
    private static let sg = "/usr/bin/sg"

    /// Re-executes the ssh bridge with the socket's Unix group, if the user belongs to that group.
    static func acquire(for socket: String) {
        var status = stat()
        guard getenv("MAGPIE_BRIDGE") == nil, access(socket, W_OK) != 0, stat(socket, &status) == 0,
            let user = getpwuid(getuid()).map({ String(cString: $0.pointee.pw_name) }),
            let primary = group(getgid()), let wanted = group(status.st_gid),
            wanted.members.contains(user)
        else { return }
        setenv("MAGPIE_BRIDGE", Files.realPath("/proc/self/exe"), 1)
        setenv("MAGPIE_BRIDGE_GROUP", primary.name, 1)
        // The second `sg` command restores the user's primary group, since their tasks run with it.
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
