import ControlAPI
import Gossip
import Model

/// A token for the API that this node has made, without its secret.
struct APITokenRecord: Codable, Hashable, Sendable {
    /// The submitter that its holder acts as: the name that it was given, or else its ID.
    var name: String
    var role: APIRole
    /// The hash of the token's text, as hexadecimal digits.
    ///
    /// The text holds 256 random bits: nobody finds it by trying, however fast the hash is.
    var hash: String
    /// When it expires, in milliseconds since 1970 by this machine's clock.
    var expiresAt: Int64
    var isRevoked = false

    /// The beginning of its hash, which tells it from other tokens of the same name.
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

    /// What a presented token is.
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

    /// Whether a token may have this name; it allows the usual names of Unix users.
    static func isName(_ text: String) -> Bool {
        func isPlain(_ character: Character) -> Bool {
            character.isASCII && (character.isLetter || character.isNumber || character == "_")
        }
        return text.utf8.count <= nameSizeBytesMax && text.first.map(isPlain) == true
            && text.allSatisfy { isPlain($0) || ".-@".contains($0) }
    }

    /// Keeps a new token, made of `secretSizeBytes` random bytes; those that have expired go, and
    /// when there is no room the oldest that was taken back.
    ///
    /// Its text is kept nowhere.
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

    /// Revokes all tokens of a name, or else the one whose ID begins so.
    mutating func revoke(_ name: String) throws(Failure) {
        let named = records.indices.filter { records[$0].name == name }
        for index in named { records[index].isRevoked = true }
        guard named.isEmpty else { return }
        let found = records.indices.filter { records[$0].id.hasPrefix(name.lowercased()) }
        guard let first = found.first, !name.isEmpty else { throw .unknown }
        guard found.count == 1 else { throw .ambiguous }
        records[first].isRevoked = true
    }

    /// What a text is; all records are compared, each in the same time whatever it holds.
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
