import ControlAPI
import HTTPTypes

/// Why a request may not be answered: what is missing, and how to get it.
struct AccessDenied: Error {
    let status: HTTPResponse.Status
    let code: String
    let message: String

    static let noToken = AccessDenied(
        status: .unauthorized, code: "unauthorized",
        message: "this node requires an API token; create one on the node with 'daemon api-token', "
            + "then run 'client login HOST:PORT'")

    static let wrongToken = AccessDenied(
        status: .unauthorized, code: "unauthorized",
        message:
            "unknown API token; a token is valid only on the node that created it, so create one "
            + "on this node with 'daemon api-token'")

    static func spent(_ record: APITokenRecord, _ what: String) -> AccessDenied {
        AccessDenied(
            status: .unauthorized, code: "unauthorized",
            message: "the token \(record.name) \(what); create a new one with 'daemon api-token'")
    }

    static let tooManyWrong = AccessDenied(
        status: .tooManyRequests, code: "overloaded",
        message: "too many invalid tokens from this address; try again in a minute")

    static func tooLittle(_ record: APITokenRecord, needs role: APIRole) -> AccessDenied {
        AccessDenied(
            status: .forbidden, code: "forbidden",
            message:
                "this request requires the role \(role.rawValue), but token \(record.name) has "
                + "the role \(record.role.rawValue); create one with 'daemon api-token "
                + "--role \(role.rawValue)'")
    }
}
