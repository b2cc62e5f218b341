import Glibc
import TestSupport
import Testing

@testable import Runner

@Suite(.sharesCore, .timeLimit(.minutes(30))) struct TreeTests {
    private func makeDirectory(_ name: [UInt8], in place: Int32) throws -> Int32 {
        let made = mkdirat(place, FileName(name).text, 0o700)
        try #require(made == 0)
        let inner = openat(place, FileName(name).text, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        try #require(inner >= 0)
        return inner
    }

    @Test func `non-text names and trees deeper than the path limit are removed`() throws {
        let folder = try TemporaryFolder()
        let root = folder.path + "/root"
        try Files.makeDirectory(root)
        let name = [0xFF] + [UInt8](repeating: 0x78, count: 200)
        var place = open(root, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        defer { close(place) }
        for _ in 0...(Int(PATH_MAX) / name.count) {
            close(try makeDirectory([0xFE], in: place))
            let inner = try makeDirectory(name, in: place)
            close(place)
            place = inner
        }
        Files.remove(root)
        #expect(!Files.exists(root))
    }

    @Test func `removal does not follow symlinks`() throws {
        let folder = try TemporaryFolder()
        for name in ["kept", "root"] { try Files.makeDirectory("\(folder.path)/\(name)/below") }
        symlink("../kept", folder.path + "/root/inside")
        symlink("kept", folder.path + "/link")
        for name in ["root", "link"] { Files.remove("\(folder.path)/\(name)") }
        #expect(Files.names(in: folder.path) == ["kept"])
        #expect(Files.names(in: folder.path + "/kept") == ["below"])
    }
}
