import ControlAPI
import HTTPTypes

/// A route's audit properties, derived from its method and path so that new routes are covered.
extension APIRoute {
    /// The routes that are too frequent to audit: single steps of file transfers and exec sessions.
    ///
    /// The operation as a whole is logged once.
    static let unauditedPaths: Set<String> = [
        APIPaths.missingBlobs, APIPaths.readBlobs, APIPaths.blobs, APIPaths.blobs + "/{id}",
        APIPaths.trees, APIPaths.data("{id}") + "/check",
        APIPaths.trees + "/{id}/copies", APIPaths.execSession("{id}") + "/input",
        APIPaths.execSession("{id}") + "/resize", APIPaths.task("{id}") + "/fetched",
    ]

    /// Whether all requests to this route are logged; otherwise only denied ones are.
    var isAudited: Bool { method != .get && !APIRoute.unauditedPaths.contains(path) }

    /// The logged name: the path's fixed words, plus a verb if needed, as in `images.delete`.
    var action: String {
        var words = path.split(separator: "/").filter { $0 != "v1" && $0.first != "{" }
        if method == .post {
            let isCollection = APIRoute.all.contains { $0.path == path && $0.method == .get }
            if isCollection, path.hasSuffix("s") { words.append("create") }
        } else {
            words.append(method.rawValue.lowercased()[...])
        }
        return words.joined(separator: ".")
    }
}
