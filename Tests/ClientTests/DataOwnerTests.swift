import ControlAPI
import Foundation
import TestSupport
import Testing

@testable import APIClient
@testable import ClientFixtures
@testable import Console
@testable import Workspace

/// An admin's `data put` of a name that is taken.
@Suite(.sharesCore, .timeLimit(.minutes(30))) struct DataOwnerTests {
    @Test(arguments: [("alice", false, true), ("alice", true, false), ("root", false, false)])
    func `an admin replaces another user's set only with force`(
        owner: String, force: Bool, isRefused: Bool
    ) async throws {
        let set = """
            [{"name":"train","version":"1","state":"current","owner":"\(owner)","created":"",
              "nodes":[],"tree":{"digest":"1","size_bytes":1,"entries":1}}]
            """
        // The folder is empty, so a put that gets past the owner fails before it sends anything.
        let folder = try ScratchFolder()
        try await FakeNode.run { request, _ in
            if request.path.hasSuffix("/check") {
                return .whole(200, #"{"copies":1,"current":"1","notices":[]}"#)
            }
            let access = try FakeNode.text(AccessView(role: .admin, name: "root"))
            return .whole(200, request.path == APIPaths.access ? access : set)
        } _: { _, connection in
            var upload = try DataUpload("train", from: folder.path, followsLinks: false, connection)
            upload.force = force
            let failure = await #expect(throws: ClientFailure.self) {
                _ = try await upload.run()
            }
            #expect(failure?.message.contains(isRefused ? "belongs to alice" : "is empty") == true)
        }
        withExtendedLifetime(folder) {}
    }
}
