import Glibc

@testable import Runner
@testable import Stores

/// A temporary directory that is deleted when the last reference to it is released.
final class TemporaryFolder: Sendable {
    let path: String

    init() throws {
        let base = getenv("TMPDIR").map { String(cString: $0) } ?? "/tmp"
        var template = Array("\(base)/magpie-images-XXXXXX".utf8CString)
        guard mkdtemp(&template) != nil else { throw Files.failure("make", base) }
        path = String(decoding: template.dropLast().map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }

    deinit {
        // `Tree.remove` also removes directories without write permission.
        try? Tree.remove(Array(path.utf8))
    }
}
