import Foundation
import Glibc
import NIOCore
import Testing

@testable import Daemon

@Suite struct LocalSocketTests {
    @Test func `so many clients are held before the server is made, and the next one has to wait`()
        throws
    {
        let path = FileManager.default.temporaryDirectory.path + "/magpie-\(UUID().uuidString)"
        defer { unlink(path) }
        let listener = try LocalSocket.listen(at: path)
        defer { close(listener) }
        let address = try SocketAddress(unixDomainSocketPath: path)
        func call() -> Int32 {
            let kind = SOCK_STREAM.rawValue | SOCK_NONBLOCK.rawValue | SOCK_CLOEXEC.rawValue
            let client = socket(AF_UNIX, Int32(kind), 0)
            defer { close(client) }
            return address.withSockAddr { connect(client, $0, socklen_t($1)) == 0 ? 0 : errno }
        }
        // Linux holds one more than it is asked to.
        #expect((0...APIServer.backlogMax).allSatisfy { _ in call() == 0 })
        #expect(call() == EAGAIN)
        close(accept(listener, nil, nil))
        #expect(call() == 0)
    }
}
