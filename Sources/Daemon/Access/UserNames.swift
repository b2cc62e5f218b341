import Foundation
import Model
import NIOPosix
import OperatingSystem
import Synchronization

/// The submitter's name for each UID that uses a local socket.
///
/// NSS often reports an outage of LDAP as "no such user". So a UID that has had a name keeps it
/// until NSS gives another, also after a restart (`Docs/Internals/Decisions/0145`).
final class UserNames: Sendable {
    private let path: String
    private let lookUp: @Sendable (UInt32) throws -> String?
    private let recent = Mutex<[UInt32: (name: String, expiry: Instant)]>([:])
    /// The last name that NSS gave for each UID, as stored at `path`.
    private let known: Mutex<[UInt32: String]>

    /// The file in the data directory that holds the last names.
    static let fileName = "user-names.json"
    /// How long a name is used without another lookup.
    private static let nameLifetime: Duration = .seconds(10)
    /// How many names are remembered; one more displaces another.
    static let namesMax = 4_096

    init(
        dataDirectory: String,
        lookUp: @escaping @Sendable (UInt32) throws -> String? = UserDatabase.name
    ) {
        path = "\(dataDirectory)/\(Self.fileName)"
        self.lookUp = lookUp
        let stored = Data(Files.read(path) ?? [])
        known = Mutex((try? JSONDecoder().decode([UInt32: String].self, from: stored)) ?? [:])
    }

    /// A user's name, or its number if it has never had one here.
    ///
    /// - Throws: `Refusal` if the lookup fails and no name is remembered.
    func name(ofUser user: UInt32) async throws -> String {
        if let entry = recent.withLock({ $0[user] }), entry.expiry > NodeDriver.now {
            return entry.name
        }
        let name = try await NIOThreadPool.singleton.runIfActive { [self] in try find(user) }
        recent.withLock { recent in
            if recent.count >= Self.namesMax { recent.removeAll() }
            recent[user] = (name, NodeDriver.now + Self.nameLifetime)
        }
        return name
    }

    private func find(_ user: UInt32) throws -> String {
        let result = Result { try lookUp(user) }
        guard case .success(let name?) = result else {
            return try known.withLock { $0[user] } ?? result.get() ?? "\(user)"
        }
        guard name.utf8.count <= TaskSpec.submitterSizeBytesMax else { return "\(user)" }
        remember(name, for: user)
        return name
    }

    private func remember(_ name: String, for user: UInt32) {
        known.withLock { known in
            guard known[user] != name else { return }
            // A name that has passed to this UID no longer stands for its earlier one.
            known = known.filter { $0.key != user && $0.value != name }
            if known.count >= Self.namesMax { _ = known.popFirst() }
            known[user] = name
            // On a full disk, the name lasts until the daemon ends.
            try? Files.replace(path, with: JSONEncoder().encode(known))
        }
    }
}
