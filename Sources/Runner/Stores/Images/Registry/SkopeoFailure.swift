import Foundation

/// Classifies skopeo's error messages.
enum SkopeoFailure {
    /// What Go says when a server answers a TLS handshake with plain HTTP.
    static let plainHTTP = "server gave HTTP response to HTTPS"

    private typealias Row = (code: ImageError.Code, sentence: String, words: [String])

    /// Maps phrases to error codes; the first match wins, and `.unreachable` errors are retried.
    private static let table: [Row] = [
        (.noSpace, "the disk is full", ["no space left on device", "disk quota exceeded"]),
        (
            .denied, "the registry requires credentials, or rejected the ones given",
            [
                "unauthorized:", "authentication required", "denied:", "403 Forbidden",
                "403 (Forbidden)", "401 (Unauthorized)", "invalid username/password",
                "StatusCode: 403",
            ]
        ),
        (
            .untrusted, "the registry does not use TLS, which is required except on loopback",
            [plainHTTP]
        ),
        (
            .untrusted,
            "the registry's certificate is not trusted; check that the node has its CA and the "
                + "package ca-certificates", ["x509:", "certificate signed"]
        ),
        (
            .otherPlatform, "the image is not built for \(Platform.current)",
            ["no image found in manifest list", "no image found in image index"]
        ),
        (
            .notFound, "the registry has no such image",
            [
                "manifest unknown", "name unknown", "repository name not known", "not found",
                "Not Found", "StatusCode: 404", "HTTP 404",
            ]
        ),
        (
            .unreachable, "the registry is unreachable",
            [
                "connection refused", "no such host", "no route to host", "i/o timeout",
                "network is unreachable", "connection reset", "TLS handshake", "broken pipe",
                "failure in name resolution", "server misbehaving", "EOF", "stream error", "GOAWAY",
                "connection timed out", "connection broken", "closed idle connection",
                // skopeo reports this when `/v2/` fails but the next request succeeds.
                "can't talk to a V1",
            ]
        ),
    ]

    /// The error for what skopeo wrote before it failed.
    static func error(_ output: String, subject: String) -> ImageError {
        let reason = Programs.lastLine(output)
        // Check the HTTP status first, since an error page's body may contain anything.
        let busy = #/(?i)status[a-z :]{0,24}(5\d\d|408|429)\b|too ?many ?requests|HTTP (408|429) /#
        if output.contains(busy) {
            return ImageError(
                .unreachable, "could not pull \(subject): the registry is unavailable (\(reason))")
        }
        if let row = table.first(where: { row in row.words.contains { output.contains($0) } }) {
            return ImageError(row.code, "could not pull \(subject): \(row.sentence) (\(reason))")
        }
        return ImageError(.failed, "could not pull \(subject): \(reason)")
    }
}
