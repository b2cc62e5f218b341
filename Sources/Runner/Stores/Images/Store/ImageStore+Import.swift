import Glibc
package import Model

/// Importing images from local files and directories.
extension ImageStore {
    /// Imports an image from a local path, and names it.
    ///
    /// A directory or tar archive that is an OCI image layout is taken as it is, as is what `docker
    /// save` writes (with skopeo). Any other becomes the only layer of a new image. A tar archive may be
    /// compressed by gzip, xz or zstd. The same archive gives the same digest; a directory does as long
    /// as its files' owners, modes and times are the same.
    ///
    /// - Parameters:
    ///   - path: A file or directory; it must not change meanwhile.
    ///   - name: The image's name; it also selects among several images in the source.
    ///   - architectures: Those that the image may have, best first; by default this machine's.
    ///   - refusesPrivate: Whether an image with `PrivateEntries` is refused.
    /// - Returns: The image's digest, when all of it is on disk.
    /// - Throws: `.notFound`, `.notAnImage`, `.unsafePath`, `.empty`, `.truncated`, `.corrupt`,
    ///   `.tooLarge`, `.otherPlatform`, `.missingProgram`, `.noSpace`, `.privateFiles`; nothing is
    ///   left behind.
    package func `import`(
        _ path: String, as name: ImageName, for architectures: [Architecture] = [],
        refusesPrivate: Bool = false
    ) async throws(ImageError)
        -> ImageDigest
    {
        try await perform(on: intake) { [self] () throws(ImageError) in
            try withWork { (work) throws(ImageError) in
                let wish = ImportWish(
                    name: name, platform: Platform(architectures), refusesPrivate: refusesPrivate)
                return try importNow(path, wish, in: work)
            }
        }
    }

    private func importNow(
        _ path: String, _ wish: ImportWish, in work: String
    ) throws(ImageError) -> ImageDigest {
        guard let status = Files.target(path) else {
            guard errno == ENOENT else { throw .system("read", path) }
            throw ImageError(.notFound, "\(path) does not exist")
        }
        switch status.st_mode & S_IFMT {
        case S_IFDIR:
            if Files.exists("\(path)/oci-layout"), Files.exists("\(path)/index.json") {
                return try importLayout(at: path, wish, in: work, isOurs: false)
            }
            return try importDirectory(path, wish, in: work)
        case S_IFREG: return try importArchive(path, wish, in: work)
        default:
            throw ImageError(.notAnImage, "\(path) is neither a file nor a directory")
        }
    }

    // MARK: A directory

    private func importDirectory(
        _ path: String, _ wish: ImportWish, in work: String
    ) throws(ImageError) -> ImageDigest {
        let tar = try tools.find("tar", package: "tar")
        let plain = "\(work)/layer.tar"
        let sink = try Files.create(plain)
        // Make the archive reproducible; devices, mounts and sockets are left out.
        let options = [
            "--create", "--file=-", "--directory=\(path)", "--sort=name", "--numeric-owner",
            "--format=posix", "--one-file-system", "--warning=no-file-ignored", "--xattrs",
            "--xattrs-include=security.capability",
            "--pax-option=exthdr.name=%d/PaxHeaders/%f,delete=atime,delete=ctime,delete=mtime", ".",
        ]
        let stream = try ByteStream(
            program: tar, options, subject: path, copyingTo: sink, failure: .failed, until: deadline
        )
        let scan = try ArchiveScan(stream, needsEnd: true, limits: limits)
        guard !scan.isEmpty else { throw ImageError(.empty, "\(path) is an empty directory") }
        return try makeImage(ofPlain: plain, scan, wish, in: work)
    }

    // MARK: An archive

    /// The copy of an archive in the work directory.
    private static let archiveCopy = "layer.copy"

    private func importArchive(
        _ path: String, _ wish: ImportWish, in work: String
    ) throws(ImageError) -> ImageDigest {
        let compression = try compression(of: path)
        let copy = "\(work)/\(ImageStore.archiveCopy)"
        let sink = try Files.create(copy)
        let scan: ArchiveScan
        var copied: BlobDescriptor?
        if compression == .gzip {
            // A gzip archive becomes the layer as it is. Scan a private copy, which cannot change.
            let stream = try decompressed(path, .none, subject: path, copyingTo: sink)
            let digest = try stream.finish(sizeBytesMax: limits.blobSizeBytesMax)
            copied = BlobDescriptor(digest: digest, sizeBytes: stream.countBytes)
            scan = try ArchiveScan(
                decompressed(copy, compression, subject: path), needsEnd: false, limits: limits)
        } else {
            scan = try ArchiveScan(
                decompressed(path, compression, subject: path, copyingTo: sink),
                needsEnd: compression == .none, limits: limits)
        }
        guard !scan.isEmpty else { throw ImageError(.empty, "\(path) contains no files") }
        switch scan.kind {
        case .rootFileSystem:
            guard let layer = copied else {
                return try makeImage(ofPlain: copy, scan, wish, in: work)
            }
            return try makeImage(of: copy, layer, scan, wish, in: work)
        case .layout:
            let layout = "\(work)/layout"
            try unpackLayout(copy, compression == .gzip ? .gzip : .none, to: layout, subject: path)
            return try importLayout(at: layout, wish, in: work, isOurs: true)
        case .dockerArchive:
            let position = try ImageChoice.position(inSaved: scan.savedManifest, of: wish.name)
            if compression == .gzip { try decompressInPlace(copy, subject: path) }
            let skopeo = try Skopeo(tools, in: work, subject: path, limits: limits)
            try skopeo.copy(from: "docker-archive:\(ImageStore.archiveCopy):@\(position)")
            return try importLayout(
                at: skopeo.layout, wish, in: work, isOurs: true)
        }
    }

    /// Gunzips a file in place: skopeo 1.9 fails to read some compressed archives.
    private func decompressInPlace(_ path: String, subject: String) throws(ImageError) {
        let plain = "\(path).plain"
        let sink = try Files.create(plain)
        _ = try decompressed(path, .gzip, subject: subject, copyingTo: sink)
            .finish(sizeBytesMax: limits.unpackedSizeBytesMax)
        guard rename(plain, path) == 0 else { throw .system("rename", plain) }
    }

    func compression(of path: String) throws(ImageError) -> Compression {
        Compression(magic: try Descriptor(path, to: "read").read(limit: 6) ?? [])
    }

    /// A stream of a file's decompressed content.
    func decompressed(
        _ path: String, _ compression: Compression, subject: String,
        copyingTo sink: Descriptor? = nil
    ) throws(ImageError) -> ByteStream {
        let program: String?
        if let (name, package) = compression.program {
            program = try tools.find(name, package: package)
        } else {
            program = nil
        }
        let descriptor = try Descriptor(path, to: "read")
        guard let program else {
            return ByteStream(
                file: descriptor, subject: subject, copyingTo: sink, until: deadline)
        }
        return try ByteStream(
            program: program, ["-dc"], input: descriptor, subject: subject, copyingTo: sink,
            until: deadline)
    }

    private func unpackLayout(
        _ archive: String, _ compression: Compression, to layout: String, subject: String
    ) throws(ImageError) {
        guard mkdir(layout, 0o700) == 0 else { throw .system("create", layout) }
        let stream = try decompressed(archive, compression, subject: subject)
        var tar = TarReader(stream, needsEnd: false)
        var unpacker = try LayerUnpacker(root: layout, limits: limits)
        try unpacker.apply(&tar)
    }

    // MARK: One layer

    private func makeImage(
        ofPlain plain: String, _ scan: ArchiveScan, _ wish: ImportWish,
        in work: String
    ) throws(ImageError) -> ImageDigest {
        let gzip = try tools.find("gzip", package: "gzip")
        let input = try Descriptor(plain, to: "open")
        let packed = "\(work)/layer.tar.gz"
        let sink = try Files.create(packed)
        // gzip level 1 is four times as fast as the default, and only 8 % larger.
        let stream = try ByteStream(
            program: gzip, ["-n1c"], input: input, subject: "the layer", copyingTo: sink,
            failure: .failed, until: deadline)
        let digest = try stream.finish(sizeBytesMax: limits.blobSizeBytesMax)
        let layer = BlobDescriptor(digest: digest, sizeBytes: stream.countBytes)
        return try makeImage(of: packed, layer, scan, wish, in: work)
    }

    private func makeImage(
        of file: String, _ layer: BlobDescriptor, _ scan: ArchiveScan, _ wish: ImportWish,
        in work: String
    ) throws(ImageError) -> ImageDigest {
        if wish.refusesPrivate { try scan.privateEntries.check() }
        let platform = wish.platform
        let architecture =
            scan.architecture.flatMap { platform.accepts($0) ? $0 : nil } ?? platform.preferred
        let text =
            #"{"architecture":"\#(architecture.imageName)","os":"linux","config":{},"#
            + #""rootfs":{"type":"layers","diff_ids":["\#(scan.digest)"]}}"#
        let configuration = Array(text.utf8)
        let described = BlobDescriptor(
            digest: ImageDigest(of: configuration), sizeBytes: UInt64(configuration.count))
        let manifest = ImageManifest.encoded(configuration: described, layer: layer)
        var parts = ImageParts(manifest: manifest)
        parts.files[layer.digest] = file
        parts.files[described.digest] = "\(work)/configuration"
        try Files.put(configuration, at: "\(work)/configuration")
        return try commit(parts, as: wish.name, in: work)
    }

    /// Adds an image's verified parts to the store, atomically with respect to removals.
    func commit(
        _ parts: ImageParts, as name: ImageName?, in work: String
    ) throws(ImageError) -> ImageDigest {
        let digest = ImageDigest(of: parts.manifest)
        let manifest = try ImageManifest(parts.manifest, limits: limits)
        var files = parts.files
        files[digest] = "\(work)/manifest"
        try Files.put(parts.manifest, at: "\(work)/manifest")
        for file in files.values { try Files.flush(file) }
        try locked { (catalog) throws(ImageError) in
            do throws(ImageError) {
                for (digest, file) in files { try blobs.images.adopt(file, as: digest) }
                let isKnown = catalog.images[digest] != nil
                try catalog.register(digest, manifest)
                guard let name else { return }
                do throws(ImageError) {
                    try catalog.setName(name, to: digest)
                } catch {
                    if !isKnown { try? catalog.remove(digest) }
                    throw error
                }
            } catch {
                catalog.removeOrphans()
                throw error
            }
        }
        return digest
    }
}

/// What an import asks for.
struct ImportWish {
    let name: ImageName
    let platform: Platform
    var refusesPrivate = false
}

/// The parts of an image that are not in the store yet.
struct ImageParts {
    var manifest: [UInt8]
    /// The paths of verified files, by digest.
    var files: [ImageDigest: String] = [:]
}

/// Validates a tar archive and detects its kind, in one pass.
struct ArchiveScan {
    enum Kind {
        case rootFileSystem
        /// An OCI image layout.
        case layout
        /// What `docker save` writes.
        case dockerArchive
    }

    private(set) var kind = Kind.rootFileSystem
    /// Whether the archive has no entries except its root.
    private(set) var isEmpty = true
    /// The digest of the uncompressed archive.
    private(set) var digest: ImageDigest
    /// The content of `manifest.json`, unless it is larger than a manifest may be.
    private(set) var savedManifest: [UInt8] = []
    /// What is private, if the archive is a root file system.
    private(set) var privateEntries = PrivateEntries()
    /// The architectures of the first ELF programs.
    private var programs: [Architecture] = []

    /// How many programs are sampled; a system may hold an emulator of another architecture.
    private static let programsMax = 31

    /// The architecture of most sampled programs; `nil` if there is none.
    var architecture: Architecture? {
        Architecture.allCases.first { kind in 2 * programs.count { $0 == kind } > programs.count }
    }

    /// Reads the whole stream; set `needsEnd` if no checksum would detect truncation.
    init(_ stream: ByteStream, needsEnd: Bool, limits: ImageLimits) throws(ImageError) {
        var tar = TarReader(stream, needsEnd: needsEnd)
        var top: Set<[UInt8]> = []
        var count = 0
        var hasOddEntries = false
        while let entry = try tar.next() {
            count += 1
            guard count <= limits.entriesMax else {
                throw ImageError(
                    .tooLarge, "\(stream.subject) has more than \(limits.entriesMax) files")
            }
            guard stream.countBytes <= limits.unpackedSizeBytesMax else {
                throw ImageError(
                    .tooLarge,
                    "\(stream.subject) unpacks to more than \(limits.unpackedSizeBytesMax) bytes")
            }
            guard !entry.path.isEmpty else { continue }
            isEmpty = false
            try privateEntries.add(entry, &tar)
            let first = Array(entry.path.prefix { $0 != 0x2F })
            if !ArchiveScan.isOfDockerArchive(first) { hasOddEntries = true }
            if ArchiveScan.marks.contains(first) { top.insert(first) }
            if entry.path.elementsEqual("manifest.json".utf8),
                entry.sizeBytes <= limits.manifestSizeBytesMax
            {
                var bytes: [UInt8] = []
                try tar.content { bytes += $0 }
                savedManifest = bytes
            } else if entry.kind == .regular, entry.mode & 0o111 != 0,
                programs.count < Self.programsMax
            {
                var head: [UInt8] = []
                try tar.content { head += $0.prefix(Architecture.elfHeadSizeBytes - head.count) }
                if let found = Architecture(elfHead: head) { programs.append(found) }
            }
        }
        digest = try stream.finish(sizeBytesMax: limits.unpackedSizeBytesMax)
        func has(_ name: String) -> Bool { top.contains(Array(name.utf8)) }
        if has("oci-layout"), has("index.json"), has("blobs") {
            kind = .layout
        } else if has("manifest.json"), !hasOddEntries {
            kind = .dockerArchive
        }
    }

    private static let marks: Set<[UInt8]> = Set(
        ["oci-layout", "index.json", "blobs", "manifest.json"].map { Array($0.utf8) })

    /// Whether a top-level name is one that `docker save` writes: a digest or a fixed name.
    private static func isOfDockerArchive(_ name: [UInt8]) -> Bool {
        let text = String(decoding: name, as: UTF8.self)
        if ["manifest.json", "repositories", "blobs", "oci-layout", "index.json"].contains(text) {
            return true
        }
        return ImageDigest(hex: String(text.prefix { $0 != "." })) != nil
    }
}
