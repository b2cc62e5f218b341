/// An image name, and the image it refers to.
package struct ImageView: Codable, Hashable, Sendable {
    /// The name, with its tag or its digest.
    package var name: String
    /// The image: `sha256:` and 64 digits.
    package var digest: String
    /// The image's total size in bytes.
    package var size: UInt64
    /// The architecture for which the image is built; `nil` from an older version.
    package var arch: String?
    /// The node on which the image was given this name.
    package var node: String
    /// The submitter who named the image; `nil` from an older version.
    package var owner: String?
    /// When the image was named, as RFC 3339.
    package var named: String
    /// Whether all of the image is on the node that was asked.
    package var present: Bool
    /// After an import or a pull: how many disks are known to hold the image.
    package var copies: Int?
    /// After an import or a pull: a warning, such as that there is only one copy.
    package var notice: String?

    package init(
        name: String, digest: String, size: UInt64, node: String, named: String, present: Bool
    ) {
        self.name = name
        self.digest = digest
        self.size = size
        self.node = node
        self.named = named
        self.present = present
    }
}

/// Asks a node to get an image from a registry.
package struct PullRequest: Codable, Hashable, Sendable {
    /// `[HOST[:PORT]/]PATH[:TAG][@DIGEST]`.
    package var reference: String
    /// The name to give the pulled image; defaults to its registry reference.
    package var name: String?
    /// User and password for the registry, separated by a colon.
    package var credentials: String?
    /// The registry's CA certificate in PEM; the system's CAs by default.
    package var authority: String?
    /// The architecture to pull for; by default one that the nodes have.
    package var arch: String?

    enum CodingKeys: String, CodingKey, CaseIterable {
        case reference, name, credentials, authority, arch
    }

    package init(
        reference: String, name: String? = nil, credentials: String? = nil,
        authority: String? = nil
    ) {
        self.reference = reference
        self.name = name
        self.credentials = credentials
        self.authority = authority
    }
}

/// Whether the cluster has an image of some name, and where a pull would get it.
package struct ImageLookup: Codable, Hashable, Sendable {
    /// The image digest that the requested name resolves to in the cluster, if any.
    package var digest: String?
    /// The architecture of that image; `nil` from an older version.
    package var arch: String?
    /// The registry the node would pull from, `HOST[:PORT]`, for choosing credentials.
    package var registry: String

    package init(digest: String?, registry: String) {
        self.digest = digest
        self.registry = registry
    }
}

/// One line of a pull's progress; the last one has `image` or `error`.
package struct PullFrame: Codable, Hashable, Sendable {
    /// How much of the image is on the node, in bytes.
    package var bytes: UInt64?
    /// How large the image is, in bytes, where the registry says so.
    package var total: UInt64?
    /// A notice, such as that the pull is retrying.
    package var notice: String?
    /// The image, once the pull has succeeded.
    package var image: ImageView?
    /// Why the pull has failed.
    package var error: ErrorBody.Content?

    package init(
        bytes: UInt64? = nil, total: UInt64? = nil, notice: String? = nil, image: ImageView? = nil,
        error: ErrorBody.Content? = nil
    ) {
        self.bytes = bytes
        self.total = total
        self.notice = notice
        self.image = image
        self.error = error
    }
}

/// The result of pruning images.
package struct PruneReply: Codable, Hashable, Sendable {
    /// The digests of the removed images.
    package var removed: [String]
    /// The bytes freed.
    package var bytes: UInt64

    package init(removed: [String], bytes: UInt64) {
        self.removed = removed
        self.bytes = bytes
    }
}
