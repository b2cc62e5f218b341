import Foundation
import Glibc
import TestSupport
import Testing

@testable import Runner

@Suite(
    .sharesCore, .enabled(if: Files.exists("/usr/bin/crun"), "needs crun"), .timeLimit(.minutes(30))
)
struct SealedRuntimeTests {
    @Test func `crun runs from a copy that cannot be written and that follows its file`() throws {
        let folder = FileManager.default.temporaryDirectory.path + "/magpie-sealed-\(UUID())"
        try Files.makeDirectory(folder)
        defer { Files.remove(folder) }
        let file = folder + "/crun"
        func install(_ program: [UInt8]) throws {
            try Files.write(program, to: file + ".new")
            makeExecutable(file + ".new")
            rename(file + ".new", file)
        }
        let crun = try #require(Files.read("/usr/bin/crun"))
        try install(crun)
        let runtime = SealedRuntime(file)
        let copy = runtime.path
        #expect(copy != file && runtime.path == copy && Files.read(copy) == crun)
        #expect(throws: RunnerError.self) { try Files.write([0], to: copy) }

        try install(crun + [0])
        #expect(Files.read(runtime.path) == crun + [0] && runtime.path != file)
        #expect(try RuntimeVersion(of: copy)?.name == "crun")

        try install(Array("#!/bin/sh\nexec /usr/bin/crun \"$@\"\n".utf8))
        #expect(runtime.path == file)
    }
}
