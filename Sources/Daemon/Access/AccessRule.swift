import Cluster
import ControlAPI
import Model

/// Something that a route's `{id}` names, and whose it is.
struct Owned: Sendable {
    /// What the route's handler gets as `{id}`: no abbreviation, which could come to mean another.
    let id: String
    /// What errors call it, such as `task 0193…`.
    let description: String
    let owner: String?
}

/// Who may use a route; every route has one.
struct AccessRule: Sendable {
    typealias OwnerLookup = @Sendable (APIServer, _ id: String) async throws -> Owned

    /// The roles that may use the route on anything; `nil` when it needs no token.
    let roles: [APIRole]?
    /// Finds the owner of `{id}`, who may use the route with the role `user` too.
    var ownerLookup: OwnerLookup?

    static let anyone = AccessRule(roles: nil)
    /// The queue and the cluster's state.
    ///
    /// The handler hides the details of others' tasks from users.
    static let everyRole = AccessRule(roles: APIRole.allCases)
    static let read = AccessRule(roles: [.read, .submit, .admin])
    /// Requests that name no task.
    ///
    /// The handler checks what a user's request refers to.
    static let create = AccessRule(roles: [.user, .submit, .admin])
    static let submit = AccessRule(roles: [.submit, .admin])
    static let admin = AccessRule(roles: [.admin])

    /// The handler keeps a user to its own image names.
    static let adminOrUser = AccessRule(roles: [.user, .admin])

    static let readOwnTask = AccessRule(roles: read.roles) { try await $0.owned(task: $1) }
    static let changeOwnTask = submit { try await $0.owned(task: $1) }

    /// Input for an exec or attach session; its node checks that it is in the task that `{id}` names.
    static let ownSession = submit { server, id in
        let task = try await server.owned(task: "\(try server.call(id).container.task)")
        return Owned(id: id, description: task.description, owner: task.owner)
    }

    /// The roles `submit` and `admin`, and the user who owns what `lookup` finds.
    static func submit(orOwner lookup: @escaping OwnerLookup) -> AccessRule {
        AccessRule(roles: submit.roles, ownerLookup: lookup)
    }

    /// Refuses the server's caller unless the rule admits it, and returns the handler's `{id}`.
    func authorize(_ id: String, on server: APIServer) async throws -> String {
        let caller = server.caller
        guard let roles, !roles.contains(caller.role) else { return id }
        guard caller.isRestricted, let ownerLookup else {
            throw AccessDenied.wrongRole(caller, needs: roles)
        }
        let owned = try await ownerLookup(server, id)
        guard caller.owns(owned.owner) else { throw AccessDenied.notOwner(caller, of: owned) }
        return owned.id
    }
}

extension APIServer {
    /// The owner of the task, array or member that `fragment` abbreviates.
    func owned(task fragment: String) async throws -> Owned {
        let member = MemberID(fragment)
        let id = try await resolve(member?.array ?? fragment)
        guard let spec = try await driver.read({ $0.spec(of: id) }) else {
            throw APIServer.noTask(fragment)
        }
        return Owned(
            id: member.map { MemberID(array: "\(id)", index: $0.index).description } ?? "\(id)",
            description: "task \(id)", owner: spec.submitter)
    }
}
