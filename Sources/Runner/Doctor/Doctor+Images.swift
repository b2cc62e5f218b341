extension Doctor {
    /// Where the distributions keep their CA certificates.
    private static let certificateFiles = [
        "/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt",
        "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", "/etc/ssl/ca-bundle.pem",
        "/etc/ssl/cert.pem",
    ]

    /// A warning that names the packages which images need and this machine lacks, if any.
    package static func examineImageTools() -> [Finding] {
        var missing = ["skopeo", "tar", "gzip", "zstd", "xz"]
            .filter { Programs.locate($0) == nil }
            .map { $0 == "xz" ? "xz-utils" : $0 }
        if !certificateFiles.contains(where: Files.exists) { missing.append("ca-certificates") }
        guard !missing.isEmpty else { return [] }
        return [
            Finding(
                subject: "images", level: .warning,
                message: "some cannot be pulled or imported; install what is missing with: "
                    + "apt-get install \(missing.joined(separator: " "))")
        ]
    }
}
