import ControlAPI
import FileTrees
import Model

@testable import ClientFixtures

extension FakeNode {
    /// Answers a read of one blob or of a batch as a node would, and any other request with 404.
    static func read(_ request: Request, from blob: (BlobDigest) -> [UInt8]?) throws -> Answer {
        guard request.path != APIPaths.readBlobs else {
            let found = (TreeBlob.list(in: request.bytes) ?? []).map {
                ($0.digest, blob($0.digest) ?? [])
            }
            return .bytes(found.flatMap { BlobBatch.header(of: $0) + $0.1 })
        }
        let digest = BlobDigest(String(request.path.dropFirst("/v1/blobs/".count).prefix(71)))
        return try digest.flatMap(blob).map { .bytes($0) } ?? refusal(404, "not_found")
    }
}
