import Dispatch
import Glibc
import NIOCore

/// The API's socket in the data directory, from its making to its first client.
///
/// Most nodes of a large cluster are never asked for anything. The kernel takes connections from the start;
/// the HTTP server, with its thread for each processor, is made when the first one has come.
enum LocalSocket {
    /// Makes a socket that its owner alone may use.
    ///
    /// - Returns: Its descriptor, which listens.
    /// - Throws: `IOError`; no descriptor is left open, the socket's file may be there.
    static func listen(at path: String) throws -> Int32 {
        let address = try SocketAddress(unixDomainSocketPath: path)
        let descriptor = socket(AF_UNIX, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        guard descriptor >= 0 else { throw IOError(errnoCode: errno, reason: "socket") }
        guard address.withSockAddr({ bind(descriptor, $0, socklen_t($1)) }) == 0,
            chmod(path, 0o600) == 0, Glibc.listen(descriptor, APIServer.backlogMax) == 0
        else {
            let failure = IOError(errnoCode: errno, reason: "listen")
            close(descriptor)
            throw failure
        }
        return descriptor
    }

    /// Waits until a connection is there to be accepted.
    ///
    /// - Throws: `CancellationError`; the descriptor is closed then.
    static func waitForClient(of descriptor: Int32) async throws {
        let source = UnsafeTransfer(DispatchSource.makeReadSource(fileDescriptor: descriptor))
        source.value.setEventHandler { source.value.cancel() }
        // Only when this ends has the source let go of the descriptor.
        let watching = DispatchGroup()
        watching.enter()
        source.value.setCancelHandler { watching.leave() }
        source.value.resume()
        await withTaskCancellationHandler {
            await withCheckedContinuation { end in
                watching.notify(queue: .global()) { end.resume() }
            }
        } onCancel: {
            source.value.cancel()
        }
        guard Task.isCancelled else { return }
        close(descriptor)
        throw CancellationError()
    }
}
