import Cluster
import ControlAPI
import Foundation
import Model
import NodeIO
import Synchronization

/// Issues, revokes and checks API tokens, and saves them in a file that only its owner can read.
final class APITokenService: Sendable {
    private struct State {
        var store = APITokenStore()
        var limiter = WrongTokenLimiter()
    }

    private let file: String
    private let state: Mutex<State>

    /// The longest token lifetime.
    static let lifetimeMax: Duration = .seconds(10 * 366 * 86_400)

    /// Reads the tokens of a data directory.
    ///
    /// - Throws: `StartFailure` when the file is there and can't be read.
    init(dataDirectory: String) throws {
        file = "\(dataDirectory)/\(DataDirectory.apiTokensName)"
        var state = State()
        let remedy = "move it away, and create new tokens with 'daemon api-token'"
        if let data = try DataDirectory.read(file, remedy: remedy) {
            guard let store = try? JSONDecoder().decode(APITokenStore.self, from: data) else {
                throw StartFailure("\(file): the file is corrupt; \(remedy)")
            }
            state.store = store
        }
        self.state = Mutex(state)
    }

    /// All tokens that have not expired.
    func records(at now: WallTime) -> [APITokenRecord] {
        state.withLock { $0.store.records.filter { $0.expiry > now } }
    }

    /// Makes a token; it is on disk when this returns.
    func make(
        _ role: APIRole, name: String? = nil, lifetime: Duration
    ) throws -> (text: String, record: APITokenRecord) {
        guard lifetime > .zero, lifetime <= APITokenService.lifetimeMax else {
            throw Refusal(.invalid, "a token's lifetime must be between one second and ten years")
        }
        guard name.map(APITokenStore.isName) != false else {
            throw Refusal(
                .invalid,
                "a token's name must be 1 to \(APITokenStore.nameSizeBytesMax) letters, digits or "
                    + "_ . - @, and start with a letter, a digit or _")
        }
        let now = NodeDriver.wallTime
        let secret = (0..<APITokenStore.secretSizeBytes).map { _ in UInt8.random(in: 0...255) }
        return try change { store throws(APITokenStore.Failure) in
            try store.make(role, name: name, until: now + lifetime, secret: secret, at: now)
        }
    }

    /// Revokes a token; the change is on disk when this returns.
    func revoke(_ name: String) throws {
        try change { store throws(APITokenStore.Failure) in try store.revoke(name) }
    }

    private func change<Value: Sendable>(
        _ body: (inout APITokenStore) throws(APITokenStore.Failure) -> Value
    ) throws -> Value {
        try state.withLock { state in
            var store = state.store
            let value: Value
            do throws(APITokenStore.Failure) {
                value = try body(&store)
            } catch {
                throw APITokenService.refusal(error)
            }
            do {
                try DataDirectory.write(Array(try JSONEncoder().encode(store)), to: file)
            } catch let failure as StartFailure {
                throw Refusal(.storage, failure.message)
            }
            state.store = store
            return value
        }
    }

    private static func refusal(_ failure: APITokenStore.Failure) -> Refusal {
        switch failure {
        case .full:
            Refusal(
                .overloaded,
                "this node already has \(APITokenStore.recordsMax) API tokens; revoke one with "
                    + "'daemon api-token revoke'")
        case .unknown:
            Refusal(.notFound, "no such token on this node; see 'daemon api-token list'")
        case .ambiguous:
            Refusal(.conflict, "several tokens match this prefix; use more of the ID")
        }
    }

    // MARK: Requests

    /// Validates the bearer token in an `Authorization` header, and returns its record.
    func holder(
        _ header: String?, from source: PeerAddress?, at now: Instant = NodeDriver.now
    ) throws(AccessDenied) -> APITokenRecord {
        let words = (header ?? "").split(separator: " ", omittingEmptySubsequences: true)
        guard words.count == 2, words[0].lowercased() == "bearer" else { throw .noToken }
        let verdict: APITokenStore.Verdict? = state.withLock { state in
            guard state.limiter.admits(source, at: now) else { return nil }
            let verdict = state.store.check(String(words[1]), at: NodeDriver.wallTime)
            // Count only unknown tokens as guesses, not expired or revoked ones.
            if verdict == .unknown { state.limiter.note(source, at: now) }
            return verdict
        }
        switch verdict {
        case .good(let record): return record
        case .expired(let record): throw .spent(record, "has expired")
        case .revoked(let record): throw .spent(record, "was revoked")
        case .unknown: throw .wrongToken
        case nil: throw .tooManyWrong
        }
    }
}
