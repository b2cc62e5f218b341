import GRDB
import Model

@testable import NodeIO

extension DurableStore {
    /// Everything on disk.
    ///
    /// - Throws: `StartFailure` when the file can't be read, or a row is not what was written.
    func load() throws -> DurableImage {
        let (image, damage) = try salvage()
        guard damage.isNone else { throw StartFailure(damage.sentences.joined(separator: "; ")) }
        return image
    }
}
