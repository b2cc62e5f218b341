import ControlAPI
import HTTPTypes

/// An authorization error: what is missing, and how to get it.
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

    static func forbidden(_ message: String) -> AccessDenied {
        AccessDenied(status: .forbidden, code: "forbidden", message: message)
    }

    static func wrongRole(_ caller: Caller, needs roles: [APIRole], orNodeAdmin: Bool = false)
        -> AccessDenied
    {
        // Advise the least role that will do: `submit` would open everyone's tasks.
        let isUserEnough = caller.role == .read && roles.contains(.user)
        let role = (isUserEnough ? .user : roles.first { $0 != .user } ?? .admin).rawValue
        guard caller.task == nil else {
            return forbidden(
                "this request requires the role \(role), but a task always has the role user; "
                    + "make the request outside the task")
        }
        let subject = caller.token == nil ? caller.name : "token \(caller.name)"
        let sudo = caller.token == nil ? ", or run the command with sudo on a node" : ""
        let remedy =
            caller.isRestricted
            ? "ask an administrator\(orNodeAdmin ? " or a node admin" : "")\(sudo)"
            : "create one with 'daemon api-token --role \(role)\(isUserEnough ? " --name NAME" : "")'"
        return forbidden(
            "this request requires the role \(role), but \(subject) has the role "
                + "\(caller.role.rawValue); \(remedy)")
    }

    static func notOwner(_ caller: Caller, of owned: Owned) -> AccessDenied {
        forbidden(
            "\(owned.description) "
                + (owned.owner.map { "belongs to \($0)" } ?? "has no recorded owner")
                + ", and \(caller.name) has the role user, which is limited to its own; ask "
                + (owned.owner == nil ? "an administrator" : "the owner or an administrator")
                + (caller.isNodeAdmin ? ", or run the command with sudo on a host" : ""))
    }
}
