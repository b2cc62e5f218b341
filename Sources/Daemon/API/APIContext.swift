import ControlAPI
import Foundation
import Hummingbird
import NIOCore

/// One request, as a controller sees it.
struct APIContext: Sendable {
    let request: Request
    /// The route's `{id}` parameter.
    var id: String
    /// The request's sender.
    let caller: Caller
    /// The request's audit log entry.
    let audit: AuditEntry
    /// The request's connection.
    let connection: any NIOCore.Channel

    var query: Parameters { request.uri.queryParameters }

    /// Decodes the request's body, rejecting unknown fields.
    ///
    /// An empty body yields `empty`, if that is given.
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

    /// The request's body; `nil` if over `sizeBytes`.
    func body(atMost sizeBytes: Int) async throws -> [UInt8]? {
        do {
            return Array(try await request.body.collect(upTo: sizeBytes).readableBytesView)
        } catch is NIOTooManyBytesError {
            return nil
        }
    }

    /// A readable message for a decoding error.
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
