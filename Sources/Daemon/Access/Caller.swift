import Cluster
import ControlAPI
import Model

/// Who sent a request.
struct Caller: Sendable {
    /// The Unix user behind a local socket, or the token's name; tasks record it as their submitter.
    let name: String
    let role: APIRole
    /// The caller's token; `nil` where none is needed.
    var token: APITokenRecord?
    /// The IDs of the process behind the user socket.
    var peer: UnixAccount?
    /// The task whose socket the request came through.
    var task: CallingTask?
    /// Whether `--node-admin` names the caller.
    var isNodeAdmin = false

    /// Anyone on an open loopback port; no user or token can have this name.
    static let loopback = Caller(name: "(loopback)", role: .admin)
    /// The caller of a route that needs no token; it owns nothing.
    static let anonymous = Caller(name: "(anonymous)", role: .user)

    /// Whether the caller is limited to what it owns.
    var isRestricted: Bool { role == .user }

    /// Whether the caller may set limits, and cancel or update anyone's tasks.
    var runsQueue: Bool { role == .admin || isNodeAdmin }

    /// Whether the caller is `submitter`; `false` for `nil`, as in tasks from older nodes.
    func owns(_ submitter: String?) -> Bool {
        // Compare bytes: `==` treats equivalent Unicode as equal.
        submitter?.utf8.elementsEqual(name.utf8) == true
    }

    /// Whether the caller may see the spec, entries and output digests of a submitter's task.
    func maySeeDetails(of submitter: String?) -> Bool { !isRestricted || owns(submitter) }

    /// The only submitter whose details the caller may see, in UTF-8; `nil` if it may see all.
    ///
    /// Callers with equal values may share a cached reply.
    var viewer: [UInt8]? { isRestricted ? Array(name.utf8) : nil }

    /// A task's command as the caller may see it: of another user's task, only the program.
    func command(of spec: TaskSpec) -> [String] {
        maySeeDetails(of: spec.submitter) ? spec.command : [spec.publicProgram]
    }

    /// A task's name, or else the start of what the caller may see of its command.
    func title(of spec: TaskSpec) -> String { spec.name ?? command(of: spec).commandStart }
}

extension AccessView {
    /// The caller's own identity and role.
    init(_ caller: Caller) {
        self.init(
            role: caller.role, name: caller.name, token: caller.token?.name,
            expires: caller.token.map { "\($0.expiry)" })
        nodeAdmin = caller.isNodeAdmin ? true : nil
    }
}
