import Foundation
import Glibc
package import Model

/// The credentials and TLS settings for a registry.
package struct RegistryAccess: Hashable, Sendable {
    /// A file with credentials, as `podman login` and `docker login` write it; `nil` for none.
    ///
    /// No default credentials file is read.
    package var credentialsFile: String?
    /// Inline credentials: `USER:PASSWORD`, or an auth file's content; `nil` for none.
    package var credentials: String?
    /// An additional trusted CA certificate, in PEM.
    package var authority: String?
    /// A directory with additional CA certificates (`*.crt`) and client ones (`*.cert`, `*.key`).
    package var certificatesDirectory: String?
    /// Whether to allow plain HTTP or an untrusted certificate.
    package var allowsInsecure = false
    /// The registry to use for image names that specify no registry or `docker.io`.
    package var defaultRegistry = RegistryHost.dockerHub

    /// Anonymous access.
    package init() {}

    /// Converts `USER:PASSWORD` to an auth file's JSON; JSON is returned unchanged.
    ///
    /// - Throws: `.denied` for any other text.
    static func credentialsFile(
        _ text: String, for host: RegistryHost
    ) throws(ImageError) -> String {
        if text.first == "{" { return text }
        guard let colon = text.firstIndex(of: ":"), colon != text.startIndex else {
            throw ImageError(
                .denied,
                "invalid registry credentials; use USER:PASSWORD or the content of an auth file "
                    + "from 'podman login'")
        }
        let token = Data(text.utf8).base64EncodedString()
        return #"{"auths":{"\#(host)":{"auth":"\#(token)"}}}"#
    }
}

/// Pulling images from registries.
extension ImageStore {
    /// Fetches an image from a registry, and names it.
    ///
    /// - Parameters:
    ///   - reference: The image's location, with its tag or expected digest.
    ///   - access: Credentials and certificates.
    ///   - name: The local name; `nil` for the reference's name.
    ///   - architectures: Those that the image may have, best first; by default this machine's.
    ///   - monitor: Receives progress and retries, and can cancel.
    /// - Returns: The digest of its manifest, which is the OCI one: docker's own are converted, and
    ///   have another digest in the registry.
    /// - Throws: `.denied`, `.untrusted`, `.unreachable`, `.notFound`, `.otherPlatform`, `.timedOut`,
    ///   `.missingProgram`, `.noSpace`, and what `import` throws; nothing is left behind.
    package func pull(
        _ reference: RegistryReference, access: RegistryAccess = RegistryAccess(),
        as name: ImageName? = nil, for architectures: [Architecture] = [],
        monitor: PullMonitor = PullMonitor()
    ) async throws(ImageError) -> ImageDigest {
        try await perform(on: pulls) { [self] () throws(ImageError) in
            try withWork { (work) throws(ImageError) in
                let host = RegistryHost(of: reference.name, default: access.defaultRegistry)
                let subject =
                    reference.name.registry == nil ? "\(reference) from \(host)" : "\(reference)"
                let skopeo = try Skopeo(tools, in: work, subject: subject, limits: limits)
                let pull = RegistryPull(
                    skopeo, host: host, access: try options(access, host, work),
                    blobs: blobs.images,
                    limits: limits, platform: Platform(architectures), monitor: monitor)
                try pull.fetch(
                    reference.name,
                    from: reference.repositories(defaultRegistry: access.defaultRegistry))
                let wish = ImportWish(
                    name: name ?? reference.name, platform: Platform(architectures))
                return try importLayout(at: skopeo.layout, wish, in: work, isOurs: true)
            }
        }
    }

    /// Skopeo's options for this access, without their leading `--` or `--src-`.
    private func options(
        _ access: RegistryAccess, _ host: RegistryHost, _ work: String
    ) throws(ImageError) -> [String] {
        var options: [String] = []
        if let text = access.credentials {
            // Pass credentials in a private file: other users can read a command line.
            let content = try RegistryAccess.credentialsFile(text, for: host)
            try Files.put(Array(content.utf8), at: "\(work)/auth.json")
            options.append("authfile=auth.json")
        } else if let file = access.credentialsFile {
            guard Files.exists(file) else {
                throw ImageError(.notFound, "the credentials file \(file) does not exist")
            }
            options.append("authfile=\(Files.realPath(file))")
        } else {
            // Without `no-creds`, skopeo would use credentials from the daemon user's home.
            options.append("no-creds")
        }
        if let directory = access.certificatesDirectory {
            guard Files.isDirectory(directory) else {
                throw ImageError(
                    .notFound, "the certificate directory \(directory) does not exist")
            }
            options.append("cert-dir=\(Files.realPath(directory))")
        }
        if let text = access.authority {
            guard mkdir("\(work)/certificates", 0o700) == 0 else {
                throw .system("create", "\(work)/certificates")
            }
            try Files.put(Array(text.utf8), at: "\(work)/certificates/authority.crt")
            options.append("cert-dir=certificates")
        }
        if access.allowsInsecure { options.append("tls-verify=false") }
        return options
    }
}
