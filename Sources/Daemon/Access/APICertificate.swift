import OperatingSystem
import ControlAPI
import Crypto
import Foundation
import Model
import NIOSSL
import NodeIO
import Secrets

/// The API's TLS certificate and key.
struct APICertificate: Sendable {
    let fingerprint: CertificateFingerprint
    let configuration: TLSConfiguration

    private init(chain: [NIOSSLCertificate], key: NIOSSLPrivateKey) throws {
        guard let leaf = chain.first else { throw NIOSSLError.failedToLoadCertificate }
        fingerprint = CertificateFingerprint(sha256: SHA256.hash(data: try leaf.toDERBytes()))
        var configuration = TLSConfiguration.makeServerConfiguration(
            certificateChain: chain.map { .certificate($0) }, privateKey: .privateKey(key))
        configuration.minimumTLSVersion = .tlsv13
        configuration.applicationProtocols = ["http/1.1"]
        // Detect a key and certificate mismatch now, not at the first connection.
        _ = try NIOSSLContext(configuration: configuration)
        self.configuration = configuration
    }

    /// Loads the operator's PEM files.
    static func load(certificate: String, key: String) throws -> APICertificate {
        guard let mode = Files.permissions(key) else {
            throw StartFailure("--api-key \(key): the file is missing or unreadable")
        }
        guard mode & 0o007 == 0 else {
            throw StartFailure(
                "--api-key \(key): the file is accessible to all users; run: chmod 600 \(key)")
        }
        do {
            return try APICertificate(
                chain: try NIOSSLCertificate.fromPEMBytes(pem(at: certificate)),
                key: try NIOSSLPrivateKey(bytes: pem(at: key), format: .pem))
        } catch {
            throw StartFailure(
                "--api-cert \(certificate), --api-key \(key): could not load a PEM certificate "
                    + "and its matching key (\(error))")
        }
    }

    private static func pem(at path: String) throws -> [UInt8] {
        Array(try TextFile(path: path).normalizedText.utf8)
    }

    /// Loads the data directory's self-signed certificate, or creates it.
    static func own(in directory: String, name: String, at address: PeerAddress) throws
        -> APICertificate
    {
        let file = "\(directory)/\(DataDirectory.apiCertificateName)"
        let remedy =
            "move it away to have the node create a new certificate; clients must then log in "
            + "again"
        if let data = try DataDirectory.read(file, remedy: remedy) {
            guard let kept = try? JSONDecoder().decode(Kept.self, from: data),
                let certificate = try? kept.opened()
            else {
                throw StartFailure("\(file): the file is corrupt; \(remedy)")
            }
            return certificate
        }
        let made = try SelfSignedCertificate(
            p256: P256.Signing.PrivateKey(), name: "magpie", hosts: [name, "localhost"],
            addresses: address.isWildcard ? [[127, 0, 0, 1]] : [address.ip])
        let kept = Kept(certificate: Data(made.der), key: Data(made.keyDER))
        try DataDirectory.write(Array(try JSONEncoder().encode(kept)), to: file)
        return try kept.opened()
    }

    /// The stored certificate and key, in DER.
    private struct Kept: Codable {
        var certificate: Data
        var key: Data

        func opened() throws -> APICertificate {
            try APICertificate(
                chain: [try NIOSSLCertificate(bytes: Array(certificate), format: .der)],
                key: try NIOSSLPrivateKey(bytes: Array(key), format: .der))
        }
    }
}
