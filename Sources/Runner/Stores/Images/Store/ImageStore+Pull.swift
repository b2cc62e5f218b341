import Foundation
import Glibc
package import Model

/// How to speak to a registry.
package struct RegistryAccess: Hashable, Sendable {
    /// A file with credentials, as `podman login` and `docker login` write it; `nil` for none.
    ///
    /// Nobody else's file is looked at.
    package var credentialsFile: String?
    /// Credentials themselves: `USER:PASSWORD`, or what such a file holds; `nil` for none.
    package var credentials: String?
    /// The certificate, in PEM, of an authority that is trusted besides the system's.
    package var authority: String?
    /// A directory with the certificates (`*.crt`) of authorities that are trusted besides the
    /// system's, and a client's own (`*.cert`, `*.key`).
    package var certificatesDirectory: String?
    /// Whether the registry may go without TLS, or with a certificate that nobody vouches for.
    package var allowsInsecure = false
    /// The registry for names that have none, or `docker.io`.
    package var defaultRegistry = RegistryHost.dockerHub

    /// Makes the access that anybody has.
    package init() {}

    /// `USER:PASSWORD` as the file that tools read; such a file's content as it is.
    ///
    /// - Throws: `.denied` for what is neither.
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

/// Images out of registries.
extension ImageStore {
    /// Fetches an image from a registry, and names it.
    ///
    /// - Parameters:
    ///   - reference: Where it is; with a digest, what it must be there.
    ///   - access: Credentials and certificates.
    ///   - name: What it will be called; `nil` for the name that it has in the reference.
    ///   - monitor: Hears of progress and retries, and can cancel.
    /// - Returns: The digest of its manifest, which is the OCI one: docker's own are converted, and
    ///   have another digest in the registry.
    /// - Throws: `.denied`, `.untrusted`, `.unreachable`, `.notFound`, `.otherPlatform`, `.timedOut`,
    ///   `.missingProgram`, `.noSpace`, and what `import` throws; nothing is left behind.
    package func pull(
        _ reference: RegistryReference, access: RegistryAccess = RegistryAccess(),
        as name: ImageName? = nil, monitor: PullMonitor = PullMonitor()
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
                    limits: limits, monitor: monitor)
                try pull.fetch(
                    reference.name,
                    from: reference.repositories(defaultRegistry: access.defaultRegistry))
                return try importLayout(
                    at: skopeo.layout, as: name ?? reference.name, in: work, isOurs: true)
            }
        }
    }

    /// Skopeo's options for this access, without their leading `--` or `--src-`.
    private func options(
        _ access: RegistryAccess, _ host: RegistryHost, _ work: String
    ) throws(ImageError) -> [String] {
        var options: [String] = []
        if let text = access.credentials {
            // The work directory is closed to others; a command line is not.
            let content = try RegistryAccess.credentialsFile(text, for: host)
            try Files.put(Array(content.utf8), at: "\(work)/auth.json")
            options.append("authfile=auth.json")
        } else if let file = access.credentialsFile {
            guard Files.exists(file) else {
                throw ImageError(.notFound, "the credentials file \(file) does not exist")
            }
            options.append("authfile=\(Files.realPath(file))")
        } else {
            // Else it would look into the home directory of whoever runs the daemon.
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
