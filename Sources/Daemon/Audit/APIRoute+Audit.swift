import ControlAPI
import HTTPTypes

/// What the audit log makes of a route; both follow from its method and path, so a new one is covered.
extension APIRoute {
    /// The steps of transfers and of exec sessions: there are many, and what they belong to is logged.
    static let unauditedPaths: Set<String> = [
        APIPaths.missingBlobs, APIPaths.readBlobs, APIPaths.blobs, APIPaths.blobs + "/{id}",
        APIPaths.trees,
        APIPaths.trees + "/{id}/copies", APIPaths.execSession("{id}") + "/input",
        APIPaths.execSession("{id}") + "/resize", APIPaths.task("{id}") + "/fetched",
    ]

    /// Whether every request is logged; of other routes, only those that are denied.
    var isAudited: Bool { method != .get && !APIRoute.unauditedPaths.contains(path) }

    /// The fixed words of its path, and a verb if they have none: `tasks.cancel`, `images.delete`.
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
