import ControlAPI
import Foundation
import Hummingbird
import NIOCore

/// One request, as a controller sees it.
struct APIContext: Sendable {
    let request: Request
    /// What stands in the place of the route's `{id}`.
    var id: String
    /// Who sent it.
    let caller: Caller
    /// What the audit log will say of it.
    let audit: AuditEntry
    /// The connection on which it arrived.
    let connection: any NIOCore.Channel

    var query: Parameters { request.uri.queryParameters }

    /// Reads the request's body; a field that it can't have is refused.
    ///
    /// With `empty`, the body may be left out.
    func decode<Body: KnownFields>(orEmpty empty: Body? = nil) async throws -> Body {
        guard let data = try await body(atMost: APIPaths.bodySizeBytesMax).map(Data.init(_:)) else {
            throw HTTPError(.contentTooLarge)
        }
        if data.isEmpty, let empty { return empty }
        do {
            let value = try JSONDecoder().decode(Body.self, from: data)
            let unknown = try JSONDecoder().decode(
                UnknownFields.self, from: data, configuration: Body.self)
            guard let name = unknown.names.first else { return value }
            throw InvalidInput("unknown field \(name); see \(APIPaths.description)")
        } catch let error as DecodingError {
            throw InvalidInput("invalid request body: \(Self.words(for: error))")
        }
    }

    /// The request's body; `nil` if it is larger.
    func body(atMost sizeBytes: Int) async throws -> [UInt8]? {
        do {
            return Array(try await request.body.collect(upTo: sizeBytes).readableBytesView)
        } catch is NIOTooManyBytesError {
            return nil
        }
    }

    /// What is wrong with a body, for people.
    private static func words(for error: DecodingError) -> String {
        func place(_ path: [any CodingKey]) -> String {
            path.map { $0.intValue.map { "[\($0)]" } ?? $0.stringValue }.joined(separator: ".")
        }
        switch error {
        case .keyNotFound(let key, let context):
            return "the field \(place(context.codingPath + [key])) is missing"
        case .typeMismatch(let type, let context):
            return "the field \(place(context.codingPath)) is not of type \(type)"
        case .valueNotFound(_, let context):
            return "the field \(place(context.codingPath)) has no value"
        case .dataCorrupted(let context) where context.codingPath.isEmpty:
            return "it is not valid JSON, or a number is out of range"
        case .dataCorrupted(let context):
            return "the field \(place(context.codingPath)): \(context.debugDescription)"
        @unknown default:
            return "\(error)"
        }
    }
}
