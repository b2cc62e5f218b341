import EmbeddedFiles
import FileTrees
import Hummingbird
import Model

/// One file of the dashboard's page.
///
/// The files hold no data, so they need no login.
struct DashboardFile: Sendable {
    let name: String
    private let content: ByteBuffer
    private let entityTag: String

    /// The files by name; they are read and hashed when the first one is asked for.
    private static let all = Dictionary(embedded.map(DashboardFile.init).map { ($0.name, $0) }) {
        first, _ in first
    }

    /// A route for each file; they are not part of the API, so `openapi.json` leaves them out.
    static let routes = embedded.map { String(cString: $0.name) }.map { route("/" + $0, to: $0) }

    /// The page may load only its own files, and talk only to its own origin.
    private static let policy =
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; font-src 'self'; "
        + "connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

    private static let mediaTypes: [Substring: String] = [
        "html": "text/html; charset=utf-8", "css": "text/css; charset=utf-8",
        "js": "text/javascript; charset=utf-8", "mjs": "text/javascript; charset=utf-8",
        "svg": "image/svg+xml", "png": "image/png", "ico": "image/x-icon",
        "json": "application/json", "woff2": "font/woff2", "txt": "text/plain; charset=utf-8",
    ]

    private static var embedded: [magpie_embedded_file] {
        (0..<magpie_dashboard_file_count()).map { magpie_dashboard_file($0) }
    }

    private init(_ file: magpie_embedded_file) {
        let bytes = UnsafeRawBufferPointer(start: file.bytes, count: file.count)
        name = String(cString: file.name)
        content = ByteBuffer(bytes: bytes)
        entityTag = "\"\(BlobDigest(hashing: bytes).hex.prefix(32))\""
    }

    static func route(_ path: String, to name: String) -> APIRoute {
        APIRoute(.get, path, .anyone) { _ in { try response(for: name, to: $0.request) } }
    }

    /// Responds with a file, or with 304 if the browser has cached it.
    ///
    /// Browsers revalidate each time, so an upgrade shows at once.
    private static func response(for name: String, to request: Request) throws -> Response {
        guard let file = all[name] else { throw HTTPError(.notFound) }
        var headers: HTTPFields = [
            .eTag: file.entityTag, .cacheControl: "no-cache", .contentSecurityPolicy: policy,
        ]
        if request.headers[.ifNoneMatch]?.contains(file.entityTag) == true {
            var response = Response(status: .notModified, headers: headers)
            response.headers[.contentLength] = nil
            return response
        }
        let suffix = name.split(separator: ".").last ?? ""
        headers[.contentType] = mediaTypes[suffix] ?? "application/octet-stream"
        return Response(status: .ok, headers: headers, body: ResponseBody(byteBuffer: file.content))
    }
}
