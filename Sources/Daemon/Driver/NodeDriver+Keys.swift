import Cluster
import Gossip
import Logging
import Model
import NodeIO

/// Key rotation while the node runs.
extension NodeDriver {
    /// Generates the node's next key, which is saved to disk before it is used.
    func nextKey() async throws -> NodeKey {
        do {
            return try KeyFiles(path: dataDirectory).drawNextKey()
        } catch {
            throw Refusal(
                .storage,
                "could not save the new key (\(error)); check the disk at \(dataDirectory)")
        }
    }

    /// Makes this the node's current key, on disk and for TLS streams.
    func keep(_ key: PublicKey) {
        let files = KeyFiles(path: dataDirectory)
        do {
            try files.keep(key)
            logger.info("key rotated", metadata: ["key": "\(key.id)"])
        } catch {
            // Harmless: the next start finds both key files; the database says which to use.
            logger.error(
                "could not replace the old key file; the next start uses the new key: \(error)")
        }
        do {
            guard let seed = try files.seed(of: key) else { return }
            transport.replaceIdentity(try StreamIdentity(seed: seed))
        } catch {
            logger.error(
                """
                could not switch streams to the new key (\(error)); other nodes reject the old one, \
                so restart the daemon
                """)
        }
    }
}
