import Foundation
import Gossip
import NodeIO

/// The node's secret keys: the current one, and the next one during key rotation.
///
/// A crash always leaves a usable key: the next one is on disk before peers learn of it, and
/// replaces the current one only after the database records the switch.
struct KeyFiles: Sendable {
    /// The data directory.
    let path: String

    private var file: String { "\(path)/node.key" }
    private var nextFile: String { "\(path)/node.key.next" }

    /// Whether no key has been generated yet.
    var areMissing: Bool { !FileManager.default.fileExists(atPath: file) }

    /// The current key's seed; generated at the first start, and readable only by its owner.
    func seed() throws -> [UInt8] {
        if let seed = try read(file) { return seed }
        return try draw(to: file)
    }

    /// The next key, if a rotation is pending.
    func nextKey() throws -> NodeKey? { try read(nextFile).map { NodeKey(seed: $0) } }

    /// Returns the pending next key, or generates one.
    func drawNextKey() throws -> NodeKey {
        try nextKey() ?? NodeKey(seed: try draw(to: nextFile))
    }

    /// The seed of `key`, if that is the current or next key.
    func seed(of key: PublicKey) throws -> [UInt8]? {
        try [read(file), read(nextFile)].compactMap { $0 }
            .first { NodeKey(seed: $0).publicKey == key }
    }

    /// Completes a rotation: the next key's file replaces the current one.
    func keep(_ key: PublicKey) throws {
        guard try nextKey()?.publicKey == key else { return }
        guard rename(nextFile, file) == 0 else {
            throw DataDirectory.unusable(file, "could not write the file")
        }
    }

    private func read(_ file: String) throws -> [UInt8]? {
        let remedy = "restore it from a backup, or else \(DurableDamage.remedy)"
        guard let data = try DataDirectory.read(file, remedy: remedy) else { return nil }
        guard data.count == NodeKey.seedSizeBytes else {
            throw StartFailure("\(file): the file is corrupt; \(remedy)")
        }
        return Array(data)
    }

    private func draw(to file: String) throws -> [UInt8] {
        var generator = SystemRandomNumberGenerator()
        let seed = (0..<NodeKey.seedSizeBytes).map { _ in
            UInt8.random(in: 0...255, using: &generator)
        }
        try DataDirectory.write(seed, to: file)
        return seed
    }
}
