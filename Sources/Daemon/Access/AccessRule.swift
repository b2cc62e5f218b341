import ControlAPI

/// The resource that a route's `{id}` names, and its owner.
struct Owned: Sendable {
    /// The resolved full ID, passed to the route's handler, since an abbreviation could later match
    /// another resource.
    let id: String
    /// The name in errors, such as `task 0193…`.
    let description: String
    let owner: String?
}

/// Who may use a route; every route has one.
struct AccessRule: Sendable {
    typealias OwnerLookup = @Sendable (APIControllers, APIContext) async throws -> Owned

    /// The roles that may use the route on any owner's resources; `nil` if the route needs no
    /// token.
    let roles: [APIRole]?
    /// Finds who owns the resource in the route's `{id}`; callers with the role `user` may use the
    /// route on their own resources.
    var ownerLookup: OwnerLookup?
    /// The extra restriction on requests from a task's socket.
    var forTasks = TaskRule.open
    /// Whether users named by `--node-admin` may use the route.
    var admitsNodeAdmins = false

    enum TaskRule {
        case open
        /// A head job may use the route only on tasks whose access to host files does not exceed
        /// its own.
        case entering
        case closed
    }

    /// This rule, but closed to tasks; for the routes of schedules, images and messages.
    var notForTasks: AccessRule {
        AccessRule(roles: roles, ownerLookup: ownerLookup, forTasks: .closed)
    }

    /// This rule, but open to node admins; for routes that run the queue and reveal nothing.
    var orNodeAdmin: AccessRule {
        var rule = self
        rule.admitsNodeAdmins = true
        return rule
    }

    static let anyone = AccessRule(roles: nil)
    /// The rule for reading the queue and cluster state.
    ///
    /// The handler hides the details of others' tasks from users.
    static let everyRole = AccessRule(roles: APIRole.allCases)
    static let read = AccessRule(roles: [.read, .submit, .admin])
    /// The rule for writes with no task ID in the path; the handler checks access to the target.
    static let create = AccessRule(roles: [.user, .submit, .admin])
    static let admin = AccessRule(roles: [.admin])
    static let nodeAdmin = admin.orNodeAdmin

    /// The rule for image names; the handler lets users change only their own.
    static let adminOrUser = AccessRule(roles: [.user, .admin])

    static let readOwnTask = AccessRule(roles: read.roles, ownerLookup: changeOwnTask.ownerLookup)
    static let changeOwnTask = submit { try await $0.finder.owned($1.id, audit: $1.audit) }
    static let enterOwnTask = AccessRule(
        roles: changeOwnTask.roles, ownerLookup: changeOwnTask.ownerLookup, forTasks: .entering)
    static let changeOwnSchedule = submit { try await $0.schedules.owned($1.id) }.notForTasks
    /// The rule for exec sessions: the roles `submit` and `admin`, or the task's owner.
    ///
    /// The task's node verifies that the session belongs to the task.
    static let ownSession = submit { try await $0.exec.owned($1.id) }

    /// Allows the roles `submit` and `admin`, and the owner that `lookup` finds.
    private static func submit(orOwner lookup: @escaping OwnerLookup) -> AccessRule {
        AccessRule(roles: [.submit, .admin], ownerLookup: lookup)
    }

    /// Checks the caller against the rule; returns the context, with any `{id}` it resolved.
    func authorize(_ context: APIContext, _ controllers: APIControllers) async throws -> APIContext
    {
        let caller = context.caller
        guard caller.task == nil || forTasks != .closed else {
            throw AccessDenied.forbidden(
                "a task cannot change schedules or images, or use messages; use a client outside the task"
            )
        }
        guard let roles, !roles.contains(caller.role), !(admitsNodeAdmins && caller.isNodeAdmin)
        else { return context }
        guard caller.isRestricted, let ownerLookup else {
            let enough = ownerLookup == nil ? roles : roles + [.user]
            throw AccessDenied.wrongRole(caller, needs: enough, orNodeAdmin: admitsNodeAdmins)
        }
        let owned = try await ownerLookup(controllers, context)
        guard caller.owns(owned.owner) else { throw AccessDenied.notOwner(caller, of: owned) }
        if forTasks == .entering {
            try await controllers.rules.authorize(entering: owned.id, by: caller)
        }
        var context = context
        context.id = owned.id
        return context
    }
}
