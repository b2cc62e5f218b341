/// Finds a name's registry, and the spellings that docker treats as equal.
///
/// Source: distribution/reference, `normalize.go`.
extension ImageName {
    /// The registry that docker assumes for a short name.
    package static let dockerHub = "docker.io"

    private static let dockerHubHosts = [dockerHub, "index.docker.io"]
    private static let officialPrefix = "library/"

    /// The registry's `HOST[:PORT]`; `nil` for a short name, with or without `docker.io/`.
    package var registry: String? {
        writtenHost.flatMap { ImageName.dockerHubHosts.contains($0) ? nil : $0 }
    }

    /// The repository without its registry; for a short name also without `library/`.
    package var path: String {
        let path = repository.dropFirst(writtenHost.map { $0.count + 1 } ?? 0)
        guard registry == nil, path.hasPrefix(ImageName.officialPrefix) else { return String(path) }
        let rest = path.dropFirst(ImageName.officialPrefix.count)
        return String(rest.contains("/") ? path : rest)
    }

    /// The repository paths to try in a registry: `path` and, if that has no namespace, the same
    /// path below `library/`.
    package var paths: [String] {
        let path = path
        guard registry == nil, !path.contains("/") else { return [path] }
        return [path, ImageName.officialPrefix + path]
    }

    /// Every spelling of this name, itself included, the shortest first.
    package var spellings: [ImageName] {
        guard registry == nil else { return [self] }
        let paths = paths
        return ([""] + ImageName.dockerHubHosts.map { $0 + "/" }).flatMap { host in
            paths.compactMap { ImageName("\(host)\($0):\(tag)") }
        }.filter { $0.registry == nil && $0.paths == paths }
    }

    /// The shortest spelling, which equivalent names share.
    package var shortest: ImageName { spellings.first ?? self }

    private var writtenHost: String? {
        let parts = repository.split(separator: "/", maxSplits: 1)
        guard parts.count == 2, let first = parts.first,
            first.contains(".") || first.contains(":") || first == "localhost"
        else { return nil }
        return String(first)
    }
}
