import CShims
import Glibc

/// Unpacks an image's layers, in order, into one directory.
///
/// No path in a layer can escape the directory: each entry's parent is opened as if the directory
/// were the root (`openat2`), and its last component is never followed.
///
/// GNU tar ignores whiteouts, and follows links from earlier layers. An overlay with a directory
/// for each layer would exceed the length limit of mount options.
///
/// Source: OCI image specification, `layer.md`: whiteouts, and what replaces what. As in docker, a
/// directory replaces a link.
struct LayerUnpacker: ~Copyable {
    private let root: Descriptor
    private let limits: ImageLimits
    private let isPrivileged = geteuid() == 0
    /// A rootless node's ID mapping; files with unmapped owners belong to root.
    private let node: RootlessUser?
    /// The first file owner that is unmapped on this node.
    private(set) var foreigner: String?
    /// The last entry's directory, cached because the next entry usually shares it.
    private var parentPath: [UInt8]?
    private var parent: Descriptor
    /// The inodes that this layer created; its whiteouts apply only to lower layers.
    private var fresh: Set<UInt64> = []
    private var isLowest = true
    /// Directories whose metadata is set last, since adding entries changes it.
    private var directories: [TarEntry] = []
    private var directoriesSizeBytes = 0
    private var entriesCount = 0
    /// The total size of the unpacked files.
    private(set) var sizeBytes: UInt64 = 0

    /// The longest real directory path, in bytes, so that files can still be removed by path.
    private static let depthBytesMax = 3_500
    private static let whiteout = Array(".wh.".utf8)
    private static let opaque = Array(".wh..wh..opq".utf8)
    private static let reserved = Array(".wh..wh.".utf8)

    /// `path` must be an existing, empty directory.
    init(
        root path: String, limits: ImageLimits, node: RootlessUser? = .current
    ) throws(ImageError) {
        // Debian's Swift 6.2 crashes on a noncopyable type that throws while it is half set.
        self.init(try Descriptor(path, O_DIRECTORY, to: "open"), limits, node)
    }

    private init(_ root: Descriptor, _ limits: ImageLimits, _ node: RootlessUser?) {
        self.root = root
        parent = root
        self.node = node
        self.limits = limits
    }

    /// Applies the next layer.
    mutating func apply(_ tar: inout TarReader) throws(ImageError) {
        fresh = []
        directories = []
        directoriesSizeBytes = 0
        while let entry = try tar.next() {
            entriesCount += 1
            guard entriesCount <= limits.entriesMax else {
                throw ImageError(.tooLarge, "the image has more than \(limits.entriesMax) files")
            }
            try place(owned(entry), &tar)
        }
        try settleDirectories()
        isLowest = false
    }

    /// The entry with unmapped owners replaced by root.
    private mutating func owned(_ entry: TarEntry) -> TarEntry {
        guard let node else { return entry }
        var entry = entry
        if !node.users.contains(entry.user) {
            foreigner = foreigner ?? "user \(entry.user)"
            entry.user = 0
        }
        if !node.groups.contains(entry.group) {
            foreigner = foreigner ?? "group \(entry.group)"
            entry.group = 0
        }
        return entry
    }

    // MARK: One member

    private mutating func place(_ entry: TarEntry, _ tar: inout TarReader) throws(ImageError) {
        guard let (directory, name) = entry.split else {
            if entry.kind == .directory { try settleLater(entry) }
            return
        }
        // Skip the metadata files of AUFS.
        if entry.path.starts(with: LayerUnpacker.reserved), name != LayerUnpacker.opaque { return }
        try enter(directory)
        if name.starts(with: LayerUnpacker.whiteout) { return try hide(name, entry) }
        if try isReady(entry, name) { return }
        switch entry.kind {
        case .regular: try makeFile(entry, name, &tar)
        case .hardLink: try makeHardLink(entry, name)
        case .symbolicLink:
            let result = symlinkat(FileName(entry.link).text, parent.number, FileName(name).text)
            guard result == 0 else { throw failure("create", entry) }
            try settle(entry, name)
        case .directory:
            guard mkdirat(parent.number, FileName(name).text, 0o755) == 0 else {
                throw failure("create", entry)
            }
            try settleLater(entry)
        case .characterDevice, .blockDevice, .pipe: try makeNode(entry, name)
        }
        remember(name)
    }

    /// Removes any file in the entry's way; returns whether the entry is already in place.
    private mutating func isReady(_ entry: TarEntry, _ name: [UInt8]) throws(ImageError) -> Bool {
        guard let status = parent.rawStatus(of: FileName(name)) else { return false }
        if entry.kind == .directory, status.isDirectory {
            try settleLater(entry)
            remember(name)
            return true
        }
        // For a hard link to itself, removing the old file would destroy the target.
        if entry.kind == .hardLink, try identity(ofTarget: entry) == status.st_ino { return true }
        try Tree.remove(path(of: name))
        return false
    }

    private mutating func makeFile(
        _ entry: TarEntry, _ name: [UInt8], _ tar: inout TarReader
    ) throws(ImageError) {
        guard entry.sizeBytes <= limits.unpackedSizeBytesMax - sizeBytes else {
            throw ImageError(
                .tooLarge, "the image unpacks to more than \(limits.unpackedSizeBytesMax) bytes")
        }
        sizeBytes += entry.sizeBytes
        guard let file = parent.createFile(FileName(name)) else { throw failure("create", entry) }
        let subject = "image file \(entry.shown)"
        if tar.isSparse, ftruncate(file.number, off_t(entry.sizeBytes)) != 0 {
            throw .system("write", subject)
        }
        try tar.content(
            seek: { (offset) throws(ImageError) in
                guard lseek(file.number, off_t(offset), SEEK_SET) >= 0 else {
                    throw .system("write", subject)
                }
            },
            { (bytes) throws(ImageError) in try file.write(bytes, as: subject) })
        try settle(entry, descriptor: file.number)
    }

    private mutating func makeHardLink(
        _ entry: TarEntry, _ name: [UInt8]
    ) throws(ImageError) {
        let (directory, target) = try openTarget(of: entry)
        let result = linkat(
            directory.number, FileName(target).text, parent.number, FileName(name).text, 0)
        guard result == 0 else { throw failure("link", entry) }
    }

    /// Opens the directory of a hard link's target; returns it and the target's file name.
    private func openTarget(of entry: TarEntry) throws(ImageError) -> (Descriptor, [UInt8]) {
        var target = entry
        target.path = entry.link
        guard let (parent, name) = target.split else { throw failure("link", entry, EPERM) }
        guard let directory = find(parent) else { throw failure("link", entry) }
        return (directory, name)
    }

    private func identity(ofTarget entry: TarEntry) throws(ImageError) -> ino_t? {
        let (directory, name) = try openTarget(of: entry)
        return directory.rawStatus(of: FileName(name))?.st_ino
    }

    /// Creates a device or FIFO, skipping it on EPERM: containers have their own `/dev`.
    private mutating func makeNode(_ entry: TarEntry, _ name: [UInt8]) throws(ImageError) {
        let kind: mode_t
        switch entry.kind {
        case .characterDevice: kind = S_IFCHR
        case .blockDevice: kind = S_IFBLK
        default: kind = S_IFIFO
        }
        // Skip character device 0:0, which overlayfs would treat as a deleted file.
        if kind == S_IFCHR, entry.major == 0, entry.minor == 0 { return }
        let result = magpie_make_node(
            parent.number, FileName(name).text, kind | 0o600, entry.major, entry.minor)
        if result != 0, errno == EPERM { return }
        guard result == 0 else { throw failure("create", entry) }
        try settle(entry, name)
    }

    // MARK: Whiteouts

    private mutating func hide(_ name: [UInt8], _ entry: TarEntry) throws(ImageError) {
        // Ignore whiteouts in the lowest layer: there is nothing below it to hide.
        guard !isLowest else { return }
        let fresh = fresh
        if name == LayerUnpacker.opaque {
            for victim in parent.names {
                try Tree.remove(path(of: victim), unless: fresh.contains)
            }
        } else if !name.starts(with: LayerUnpacker.reserved) {
            let victim = Array(name.dropFirst(LayerUnpacker.whiteout.count))
            guard !victim.isEmpty, victim != [0x2E], victim != [0x2E, 0x2E] else {
                throw ImageError(.unsafePath, "the image has an invalid whiteout: \(entry.shown)")
            }
            try Tree.remove(path(of: victim), unless: fresh.contains)
        }
    }

    private mutating func remember(_ name: [UInt8]) {
        guard !isLowest, let status = parent.rawStatus(of: FileName(name)) else { return }
        fresh.insert(UInt64(status.st_ino))
    }

    // MARK: Directories

    /// Opens the next entry's parent directory, creating it if needed.
    private mutating func enter(_ directory: [UInt8]) throws(ImageError) {
        guard directory != parentPath else { return }
        parent = try open(directory)
        parentPath = directory
        let real = parent.linkTarget(of: FileName("/proc/self/fd/\(parent.number)"))
        guard let real, real.count <= LayerUnpacker.depthBytesMax else {
            throw ImageError(.unsafePath, "the image's directories are nested too deeply")
        }
    }

    private func find(_ directory: [UInt8], _ flags: Int32 = 0) -> Descriptor? {
        root.openInside(FileName(directory.isEmpty ? [0x2E] : directory), O_DIRECTORY | flags)
    }

    private func open(_ directory: [UInt8]) throws(ImageError) -> Descriptor {
        if let found = find(directory) { return found }
        guard !directory.isEmpty, errno == ENOENT || errno == ENOTDIR else {
            throw missing(directory)
        }
        // A layer may omit the entries for its files' parent directories.
        let above = directory.lastIndex(of: 0x2F).map { Array(directory[..<$0]) } ?? []
        let name = directory.lastIndex(of: 0x2F).map { Array(directory[($0 + 1)...]) } ?? directory
        let parent = try open(above)
        guard mkdirat(parent.number, FileName(name).text, 0o755) == 0, let made = find(directory)
        else { throw missing(directory) }
        return made
    }

    private func missing(_ directory: [UInt8]) -> ImageError {
        .system("create image directory", String(decoding: directory, as: UTF8.self))
    }

    private mutating func settleLater(_ directory: TarEntry) throws(ImageError) {
        directoriesSizeBytes += directory.textsSizeBytes
        guard directoriesSizeBytes <= limits.directoriesSizeBytesMax else {
            throw ImageError(
                .tooLarge,
                "the names and attributes of a layer's directories exceed "
                    + "\(limits.directoriesSizeBytesMax) bytes")
        }
        directories.append(directory)
    }

    private mutating func settleDirectories() throws(ImageError) {
        // Deepest first, so that a parent's restrictive mode cannot block access to its children.
        for entry in directories.reversed() {
            // A later entry may have replaced the directory.
            guard let directory = find(entry.path, O_NOFOLLOW) else { continue }
            try settle(entry, descriptor: directory.number)
        }
        directories = []
    }

    // MARK: Status

    private func settle(_ entry: TarEntry, descriptor: Int32) throws(ImageError) {
        let user: Int64 = isPrivileged ? Int64(entry.user) : -1
        guard
            magpie_set_status(
                descriptor, user, Int64(entry.group), entry.mode, entry.seconds) == 0
        else { throw failure("set the owner, mode or time of", entry) }
        for attribute in entry.attributes where LayerUnpacker.isAllowed(attribute.name) {
            let result = attribute.value.withUnsafeBytes {
                magpie_set_attribute(descriptor, attribute.name, $0.baseAddress, $0.count)
            }
            guard result == 0 || errno == EPERM || errno == ENOTSUP else {
                throw failure("set an extended attribute of", entry)
            }
        }
    }

    /// Whether an xattr may be set; overlayfs's own are refused, as they would alter the mount.
    static func isAllowed(_ name: String) -> Bool {
        name == "security.capability"
            || (name.hasPrefix("user.") && !name.hasPrefix("user.overlay."))
    }

    /// Sets the owner, mode and time by name, for symlinks, devices and FIFOs.
    private func settle(_ entry: TarEntry, _ name: [UInt8]) throws(ImageError) {
        var times = [timespec](
            repeating: timespec(tv_sec: Int(entry.seconds), tv_nsec: 0), count: 2)
        let (parent, name, flags) = (parent.number, FileName(name).text, AT_SYMLINK_NOFOLLOW)
        guard !isPrivileged || fchownat(parent, name, entry.user, entry.group, flags) == 0,
            entry.kind == .symbolicLink || fchmodat(parent, name, entry.mode, 0) == 0,
            utimensat(parent, name, &times, flags) == 0
        else { throw failure("set the owner, mode or time of", entry) }
    }

    /// A short path to a name in the current directory, through `/proc/self/fd`.
    private func path(of name: [UInt8]) -> [UInt8] {
        Array("/proc/self/fd/\(parent.number)/".utf8) + name
    }

    private func failure(_ operation: String, _ entry: TarEntry, _ code: Int32 = errno)
        -> ImageError
    {
        let error = ImageError.system(operation, "image file \(entry.shown)", errno: code)
        // An entry that refers to a missing file means that the image is invalid.
        return error.code == .notFound ? ImageError(.notAnImage, error.description) : error
    }
}
