import Model

/// An OCI index: an image's per-platform manifests, or the images in a layout.
struct ImageIndex {
    struct Entry: Hashable {
        var blob: BlobDescriptor
        var isIndex: Bool
        /// `OS/ARCHITECTURE[/VARIANT]`; empty if unset.
        var platform: String
        /// The image's full names and bare tags in an OCI layout, the most qualified first.
        var names: [String]
    }

    static let entriesMax = 1_024
    private static let nameKeys = ["io.containerd.image.name", "org.opencontainers.image.ref.name"]
    var entries: [Entry] = []

    init(_ bytes: [UInt8], limits: ImageLimits) throws(ImageError) {
        guard bytes.count <= limits.manifestSizeBytesMax else {
            throw ImageError(.tooLarge, "the image index is too large")
        }
        let object = try JSONText.object(bytes, "the image index")
        for entry in try object.objects("manifests", countMax: ImageIndex.entriesMax) {
            guard let digest = ImageDigest(try entry.text("digest")) else { continue }
            let type = try entry.text("mediaType")
            let notes = try entry.textMap("annotations", countMax: ImageConfiguration.labelsMax)
            // Skip attestations and signatures, which are listed beside their images.
            guard notes["vnd.docker.reference.type"] == nil,
                notes["io.containerd.manifest.subject"] == nil
            else { continue }
            entries.append(
                Entry(
                    blob: BlobDescriptor(digest: digest, sizeBytes: try entry.count("size")),
                    isIndex: type.hasSuffix("image.index.v1+json")
                        || type.hasSuffix("manifest.list.v2+json"),
                    platform: try ImageIndex.platform(of: entry),
                    names: ImageIndex.nameKeys.compactMap { notes[$0] }))
        }
    }

    private static func platform(of entry: JSONText) throws(ImageError) -> String {
        guard let platform = try entry.object("platform") else { return "" }
        let parts = [
            try platform.text("os"), try platform.text("architecture"),
            try platform.text("variant"),
        ]
        return parts.filter { !$0.isEmpty }.joined(separator: "/")
    }

    /// The entry with the wanted name that fits the platform best; the first on a tie.
    func choose(
        tag: String, of name: ImageName? = nil, for platform: Platform = Platform()
    ) throws(ImageError) -> Entry {
        guard !entries.isEmpty else { throw ImageError(.empty, "the image index is empty") }
        let named = ImageChoice.narrow(entries, names: \.names, tag: tag, name: name)
        let fitting = named.compactMap { entry -> (entry: Entry, rank: Int)? in
            guard !entry.platform.isEmpty else { return (entry, .max) }
            return platform.rank(of: entry.platform).map { (entry, $0) }
        }
        guard let best = fitting.min(by: { $0.rank < $1.rank }) else {
            throw ImageError(
                .otherPlatform,
                "the image is built for "
                    + "\(Set(named.map(\.platform)).sorted().joined(separator: ", ")), but "
                    + platform.need)
        }
        // Only a different image makes the choice ambiguous; a copy or another platform's build
        // does not.
        let rivals = fitting.map(\.entry).filter {
            $0.blob.digest != best.entry.blob.digest
                && ($0.platform.isEmpty
                    ? best.entry.platform.isEmpty : $0.names != best.entry.names)
        }
        guard rivals.isEmpty else {
            throw ImageChoice.ambiguity(
                among: fitting.map { $0.entry.names.first ?? "\($0.entry.blob.digest)" })
        }
        return best.entry
    }
}

/// Picks among the images of one archive by the name under which the archive is imported.
enum ImageChoice {
    /// The images whose names match best; all of them when none matches.
    ///
    /// The whole name counts first, then the name without its registry and namespace, then the tag.
    static func narrow<Image>(
        _ images: [Image], names: (Image) -> [String], tag: String, name: ImageName?
    ) -> [Image] {
        func last(_ name: ImageName?) -> Substring? { name?.path.split(separator: "/").last }
        let shortest = name?.shortest
        let rules: [(String) -> Bool] = [
            { shortest != nil && ImageName($0)?.shortest == shortest },
            { name != nil && ImageName($0)?.tag == tag && last(ImageName($0)) == last(name) },
            { $0 == tag || $0.hasSuffix(":\(tag)") },
        ]
        for rule in rules {
            let matches = images.filter { names($0).contains(where: rule) }
            if !matches.isEmpty { return matches }
        }
        return images
    }

    /// The position of the wanted image in the `manifest.json` that `docker save` writes.
    static func position(inSaved bytes: [UInt8], of name: ImageName) throws(ImageError) -> Int {
        let wrapped = Array(#"{"images":"#.utf8) + bytes + Array("}".utf8)
        let saved = try JSONText.object(wrapped, "the archive's manifest.json")
            .objects("images", countMax: ImageIndex.entriesMax)
        var names: [[String]] = []
        for image in saved {
            names.append(try image.texts("RepoTags", countMax: ImageIndex.entriesMax))
        }
        let matches = narrow(Array(names.indices), names: { names[$0] }, tag: name.tag, name: name)
        guard let first = matches.first else {
            throw ImageError(.empty, "the archive's manifest.json lists no image")
        }
        guard matches.count == 1 else {
            throw ambiguity(among: matches.map { names[$0].first ?? "an unnamed image" })
        }
        return first
    }

    /// The error for several images that match equally well.
    static func ambiguity(among names: [String]) -> ImageError {
        ImageError(
            .notAnImage,
            "the source contains several images (\(Set(names).sorted().joined(separator: ", "))); "
                + "import it under one of these names")
    }
}
