import ControlAPI
import Gossip
import Model

/// An API token that this node issued, without its secret.
struct APITokenRecord: Codable, Hashable, Sendable {
    /// The submitter name: the token's name, or else its ID.
    var name: String
    var role: APIRole
    /// The hash of the token's text, as hexadecimal digits.
    ///
    /// The text has 256 random bits, so even a fast hash cannot be brute-forced.
    var hash: String
    /// The expiry, in milliseconds since 1970 by this machine's clock.
    var expiresAt: Int64
    var isRevoked = false

    /// A prefix of the hash, which distinguishes tokens with the same name.
    var id: String { String(hash.prefix(APITokenStore.idCount)) }
    var expiry: WallTime { WallTime(milliseconds: expiresAt) }
}

/// The API tokens of one node, as a value that is saved as JSON.
struct APITokenStore: Codable, Hashable, Sendable {
    private(set) var records: [APITokenRecord] = []

    /// How many tokens a node keeps.
    static let recordsMax = 1_024
    /// What a token begins with.
    static let prefix = "mga1-"
    /// How many random bytes a token holds.
    static let secretSizeBytes = 32
    /// How many digits a token's ID has.
    static let idCount = 12
    /// The longest name of a token, in bytes.
    static let nameSizeBytesMax = 64

    /// The result of checking a token.
    enum Verdict: Equatable {
        case good(APITokenRecord)
        case expired(APITokenRecord)
        case revoked(APITokenRecord)
        case unknown
    }

    enum Failure: Error {
        case full
        case unknown
        case ambiguous
    }

    /// Whether `text` is a valid token name; usual Unix user names are valid.
    static func isName(_ text: String) -> Bool {
        func isPlain(_ character: Character) -> Bool {
            character.isASCII && (character.isLetter || character.isNumber || character == "_")
        }
        return text.utf8.count <= nameSizeBytesMax && text.first.map(isPlain) == true
            && text.allSatisfy { isPlain($0) || ".-@".contains($0) }
    }

    /// Adds a token made from `secretSizeBytes` random bytes; its text is not stored.
    ///
    /// Expired tokens are removed, and the oldest revoked one if the store is full.
    mutating func make(
        _ role: APIRole, name: String? = nil, until expiry: WallTime, secret: [UInt8],
        at now: WallTime
    ) throws(Failure) -> (text: String, record: APITokenRecord) {
        precondition(secret.count == APITokenStore.secretSizeBytes, "a token has 32 random bytes")
        records.removeAll { $0.expiry <= now }
        if records.count >= APITokenStore.recordsMax,
            let spent = records.firstIndex(where: \.isRevoked)
        {
            records.remove(at: spent)
        }
        guard records.count < APITokenStore.recordsMax else { throw .full }
        let text = APITokenStore.prefix + secret.hexadecimal
        let hash = APITokenStore.hash(of: text)
        let record = APITokenRecord(
            name: name ?? String(hash.prefix(APITokenStore.idCount)), role: role, hash: hash,
            expiresAt: expiry.milliseconds)
        records.append(record)
        return (text, record)
    }

    /// Revokes all tokens with this name, or else the one with this ID prefix.
    mutating func revoke(_ name: String) throws(Failure) {
        let named = records.indices.filter { records[$0].name == name }
        for index in named { records[index].isRevoked = true }
        guard named.isEmpty else { return }
        let found = records.indices.filter { records[$0].id.hasPrefix(name.lowercased()) }
        guard let first = found.first, !name.isEmpty else { throw .unknown }
        guard found.count == 1 else { throw .ambiguous }
        records[first].isRevoked = true
    }

    /// Checks a token against all records, in constant time for each.
    func check(_ text: String, at now: WallTime) -> Verdict {
        let hash = Array(APITokenStore.hash(of: text).utf8)
        var match: APITokenRecord?
        for record in records {
            let other = Array(record.hash.utf8)
            guard other.count == hash.count else { continue }
            let difference = zip(hash, other).reduce(UInt8(0)) { $0 | ($1.0 ^ $1.1) }
            if difference == 0 { match = record }
        }
        guard let match else { return .unknown }
        if match.isRevoked { return .revoked(match) }
        return match.expiry <= now ? .expired(match) : .good(match)
    }

    private static func hash(of text: String) -> String {
        Hash.blake2b(Array("magpie-api-token-1".utf8) + Array(text.utf8)).hexadecimal
    }
}
