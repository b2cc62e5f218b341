import Cluster
import ControlAPI
import Model

/// What the ID in a route names.
enum TaskSubject: Sendable {
    case task(TaskID)
    case array(TaskID)
    case member(ArrayMember)

    /// What a client can do with a running container.
    enum ContainerUse: String {
        case attach, exec, stats
        case signal = "kill"
        case snapshot = "cp"
    }
}

extension APIServer {
    /// The task or array that `fragment` abbreviates, or the member if `_INDEX` follows.
    func subject(_ fragment: String) async throws -> TaskSubject {
        let name = MemberID(fragment)
        let id = try await resolve(name?.array ?? fragment)
        guard let spec = try await driver.read({ $0.spec(of: id) }) else {
            throw APIServer.noTask(fragment)
        }
        guard let name else { return spec.array == nil ? .task(id) : .array(id) }
        guard let array = spec.array else {
            throw Refusal(.notFound, "task \(id) is not an array, so it has no members")
        }
        guard let member = ArrayMember(name.index, of: id, array) else {
            let indices = array.indices.description
            throw Refusal(
                .notFound,
                "array \(id) has no member \(name.index); its indices are "
                    + (indices.utf8.count > 200 ? "listed by: client status \(id)" : indices))
        }
        return .member(member)
    }

    /// The task whose container a request goes to: for a member, its chunk.
    func container(_ fragment: String, for use: TaskSubject.ContainerUse) async throws -> TaskID {
        switch try await subject(fragment) {
        case .task(let id): return id
        case .array(let id) where use == .attach:
            throw Refusal(
                .conflict, "an array takes no input; follow its output with: client logs -f \(id)")
        case .array(let id):
            throw Refusal(
                .conflict,
                "task \(id) is an array, which has no container of its own; name a running member, "
                    + "as in: client \(use.rawValue) \(id)_INDEX"
                    + (use == .signal ? ", or end all members with: client cancel \(id)" : ""))
        case .member(let member): return try await container(of: member, for: use)
        }
    }

    private func container(
        of member: ArrayMember, for use: TaskSubject.ContainerUse
    ) async throws -> TaskID {
        guard use != .attach else {
            throw Refusal(
                .conflict,
                "a member of an array takes no input; follow its output with: client logs -f "
                    + "\(member.name)")
        }
        guard use != .signal || !member.sharesChunk else {
            throw Refusal(
                .conflict,
                "member \(member.name) shares its container with the others of its chunk, so it "
                    + "takes no signal; end all members with: client cancel \(member.chunk.array)")
        }
        let chunk = try await self.chunk(member.chunk)
        guard chunk.state == .running else {
            throw Refusal(
                .conflict,
                "member \(member.name) is not running: "
                    + (chunk.state.isTerminal ? "it has ended" : "it has not started yet"))
        }
        return chunk.id
    }

    /// A chunk of an array that was found a moment ago.
    func chunk(_ id: ChunkID) async throws -> TaskStatus {
        guard let chunk = try await driver.read({ $0.chunk(id) }) else {
            throw APIServer.removed(id.array)
        }
        return chunk
    }
}
