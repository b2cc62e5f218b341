import CShims
import Glibc
import Model
import OperatingSystem

/// Looks up host paths with a user's IDs and groups, since NFS squashes root.
struct HostPaths {
    /// The user whose permissions apply; `nil` for the daemon's.
    let account: UnixAccount?

    /// The most automounts that are triggered below one volume.
    private static let automountsMax = 64

    func open(_ path: String, _ flags: Int32) -> Descriptor? {
        guard account != nil else { return Descriptor(path: path, flags) }
        return Descriptor(path: "/", Descriptor.pathOnly).flatMap { open(path, inside: $0, flags) }
    }

    /// Opens a path without letting symlinks escape from `top`.
    func open(_ path: String, inside top: Descriptor, _ flags: Int32) -> Descriptor? {
        let file = account.map {
            magpie_open_inside_as(
                top.number, path, flags, $0.user, $0.group, $0.otherGroups, $0.otherGroups.count)
        }
        return Descriptor(file ?? magpie_open_inside(top.number, path, flags, 0))
    }

    /// Resolves all symlinks in `path`, triggering automounts; `nil` if the path does not exist.
    func realPath(_ path: String) -> String? {
        let file = open(path, Descriptor.pathOnly | O_DIRECTORY) ?? open(path, Descriptor.pathOnly)
        return withExtendedLifetime(file) {
            file.flatMap { Files.linkTarget("/proc/self/fd/\($0.number)") }
        }
    }

    /// A symlink's target, read as the daemon or, if that is denied, as `account`.
    func linkTarget(_ path: String) -> String? {
        if let target = Files.linkTarget(path) { return target }
        guard account != nil, Files.status(path) == nil, errno == EACCES else { return nil }
        return open(path, Descriptor.pathOnly | O_NOFOLLOW)?.linkTarget(of: FileName("")).map {
            String(decoding: $0, as: UTF8.self)
        }
    }

    /// Triggers the automounts at or below `path`.
    ///
    /// Returns the mount point of an autofs map there, if any, since a map may have more entries
    /// than it lists.
    func automount(below path: String) -> String? {
        let (top, mounts) = (Files.components(path), MountTable().mounts)
        let points = mounts.filter { $0.type == "autofs" && $0.point.starts(with: top) }.prefix(
            Self.automountsMax
        ).map { Files.path($0.point) }
        let maps = points.filter {
            realPath($0) != nil && MountTable().mounts(above: $0).last?.type == "autofs"
        }
        for folder in maps.flatMap({ map in Files.names(in: map).map { "\(map)/\($0)" } }).prefix(
            Self.automountsMax)
        { _ = realPath(folder) }
        return maps.first
    }
}
