package import Model

/// An image in a registry: a name with a tag, or with the digest that it must have there.
package struct RegistryReference: Hashable, Sendable, LosslessStringConvertible {
    /// The name as it was given.
    package let name: ImageName

    /// The name, with either a tag or a digest.
    package var description: String { "\(name)" }

    /// Reads `[HOST[:PORT]/]PATH[:TAG][@DIGEST]`; `nil` when it breaks the grammar.
    package init?(_ description: String) {
        guard let name = ImageName(description) else { return nil }
        self.name = name
    }

    /// The repositories in which to look for the image, in order, each with its registry.
    ///
    /// A mirror of Docker Hub keeps `x` as `library/x`; another registry keeps it as `x`.
    func repositories(defaultRegistry: RegistryHost) -> [String] {
        let host = RegistryHost(of: name, default: defaultRegistry)
        return (host == .dockerHub ? name.paths.suffix(1) : name.paths).map { "\(host)/\($0)" }
    }
}

/// Where a registry listens: `HOST[:PORT]`.
package struct RegistryHost: Hashable, Sendable, LosslessStringConvertible {
    /// Host and port.
    package let description: String

    /// The registry for short names unless the operator sets another.
    package static let dockerHub = RegistryHost(checked: ImageName.dockerHub)

    /// Parses a registry host; `nil` unless it has a dot or a port, or is `localhost`.
    package init?(_ description: String) {
        guard !description.contains("/"), let name = ImageName("\(description)/image"),
            name.path == "image", description != "library"
        else { return nil }
        if let port = RegistryHost.split(description).port, UInt16(port) ?? 0 == 0 { return nil }
        self.description = name.registry ?? ImageName.dockerHub
    }

    /// The registry that a name is pulled from.
    package init(of name: ImageName, default other: RegistryHost) {
        description = name.registry ?? other.description
    }

    private init(checked description: String) { self.description = description }

    /// Whether the registry is on this machine, where plain HTTP is allowed.
    var isLoopback: Bool {
        let host = RegistryHost.split(description).host
        let numbers = host.split(separator: ".")
        return host == "localhost" || host == "[::1]"
            || (numbers.count == 4 && numbers[0] == "127"
                && numbers.allSatisfy { UInt8($0) != nil })
    }

    private static func split(_ text: String) -> (host: Substring, port: Substring?) {
        guard text.last != "]", let colon = text.lastIndex(of: ":") else { return (text[...], nil) }
        return (text[..<colon], text[text.index(after: colon)...])
    }
}
