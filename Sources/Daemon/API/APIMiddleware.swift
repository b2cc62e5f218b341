import Cluster
import ControlAPI
import HTTPTypes
import Hummingbird
import Model

/// Rejects requests from other web sites and from clients of distant releases, and turns errors into
/// the API's status codes and error body.
struct APIMiddleware: RouterMiddleware {
    /// The listener that receives the requests.
    let listener: APIListener

    private static let version = HTTPField.Name(APIPaths.versionHeader)

    func handle(
        _ request: Request, context: RoutingContext,
        next: (Request, RoutingContext) async throws -> Response
    ) async throws -> Response {
        var response = try await respond(to: request, context: context, next: next)
        BrowserGuard.protect(&response)
        if let name = Self.version { response.headers[name] = SoftwareVersion.text }
        return response
    }

    private func respond(
        to request: Request, context: RoutingContext,
        next: (Request, RoutingContext) async throws -> Response
    ) async throws -> Response {
        do {
            guard BrowserGuard.admits(request.head, on: listener) else {
                throw HTTPError(.forbidden)
            }
            try Self.checkVersion(of: request)
            return try await next(request, context)
        } catch let denied as AccessDenied {
            var response = try answer(denied.status, denied.code, denied.message)
            if denied.status == .unauthorized {
                response.headers[.wwwAuthenticate] = "Bearer realm=\"magpie\""
            }
            return response
        } catch let refusal as Refusal {
            return try answer(
                APIMiddleware.status(of: refusal.code), APIMiddleware.word(for: refusal.code),
                refusal.message, subcode: refusal.code == .noInput ? ErrorBody.noInput : nil)
        } catch let invalid as InvalidInput {
            return try answer(.badRequest, "invalid", invalid.description)
        } catch is CancellationError {
            return try answer(
                .serviceUnavailable, "unavailable",
                "this node is starting or shutting down; try again, or use another node")
        } catch let error as HTTPError {
            return try answer(error, to: request)
        }
    }

    /// Refuses a client that states a version too far from this node's, before it changes anything.
    private static func checkVersion(of request: Request) throws(InvalidInput) {
        guard let stated = version.flatMap({ request.headers[$0] }).flatMap(BuildStamp.init(line:)),
            !stated.works(with: .ownVersion)
        else { return }
        throw InvalidInput(
            "this node runs \(SoftwareVersion.text) and the client \(stated), which is more than "
                + "one release apart; upgrade the older of the two")
    }

    private func answer(_ error: HTTPError, to request: Request) throws -> Response {
        switch error.status {
        case .notFound:
            let path = request.uri.path
            let routes = (APIRoute.all + DashboardFile.routes).filter { $0.matches(path) }
            let exact = routes.filter { $0.path == path }
            let allowed = (exact.isEmpty ? routes : exact).map(\.method.rawValue)
            guard allowed.isEmpty else {
                var response = try answer(
                    .methodNotAllowed, "method_not_allowed",
                    "\(path) does not support \(request.method); it supports "
                        + allowed.joined(separator: " and "))
                response.headers[.allow] = allowed.joined(separator: ", ")
                return response
            }
            return try answer(
                .notFound, "not_found", "unknown path \(path); see \(APIPaths.description)",
                subcode: ErrorBody.unknownPath)
        case .contentTooLarge:
            return try answer(
                .contentTooLarge, "too_large",
                error.body
                    ?? "the request body is larger than \(APIPaths.bodySizeBytesMax >> 20) MiB; "
                    + "upload large inputs as files, or put them in a volume")
        case .forbidden:
            return try answer(
                .forbidden, "forbidden",
                "requests from other web pages are not allowed; use the client, 'client dashboard', "
                    + "or a local program that connects to a loopback address")
        default:
            return try answer(error.status, "invalid", error.body ?? "\(error.status)")
        }
    }

    private func answer(
        _ status: HTTPResponse.Status, _ code: String, _ message: String, subcode: String? = nil
    ) throws -> Response {
        let body = ErrorBody(code: code, subcode: subcode ?? code, message: message)
        return try .json(body, status: status)
    }

    private static func status(of code: Refusal.Code) -> HTTPResponse.Status {
        switch code {
        case .invalid, .badToken: .badRequest
        case .notFound: .notFound
        case .conflict, .noInput: .conflict
        case .overloaded: .tooManyRequests
        case .storage: HTTPResponse.Status(code: 507, reasonPhrase: "Insufficient Storage")
        case .unreachable, .unavailable, .leaving: .serviceUnavailable
        }
    }

    static func word(for code: Refusal.Code) -> String {
        switch code {
        case .notFound: "not_found"
        case .badToken: "bad_token"
        case .noInput: "conflict"
        case .invalid, .conflict, .overloaded, .storage, .unreachable, .unavailable, .leaving:
            code.rawValue
        }
    }
}
