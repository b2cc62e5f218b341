import Console
import Foundation
import Glibc
import NIOCore
import NIOHPACK
import NIOHTTP2
import NIOPosix
import Splice

/// The far end of an `SSHTunnel`: connects each stream on stdin and stdout to the local daemon.
package enum SSHBridge {
    /// The argument that makes the client run as a bridge.
    package static let argument = "ssh-bridge"
    /// The marker between the output of login scripts and the start of HTTP/2.
    static let greeting = "\0magpie-bridge-1\n"
    /// The exit code of `remoteCommand` on a host without a client.
    static let missingCode: Int32 = 97
    /// The shell command that starts the bridge.
    ///
    /// It avoids `!`, `\` and line breaks, so that sh, csh and fish all parse it alike.
    static let remoteCommand = """
        exec /bin/sh -c 'for c in "$HOME/.local/lib/magpie/current/client" \
        /opt/magpie/current/client "$(command -v client)" "$HOME/.local/bin/client"; \
        do test -x "$c" && exec "$c" \(argument); done; exit \(missingCode)'
        """

    /// Serves until standard input ends.
    package static func run() async throws {
        LateGroup.acquire(for: socket)
        try Output.deliver(greeting.utf8, to: STDOUT_FILENO)
        try await NIOPipeBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try TunnelStream.multiplex(channel, as: .server, accept: accept)
                }
            }
            .takingOwnershipOfDescriptors(input: dup(STDIN_FILENO), output: dup(STDOUT_FILENO))
            .flatMap(\.closeFuture).get()
    }

    /// The path of the local daemon's socket.
    ///
    /// Remote entries in `MAGPIE_NODE` are ignored, since they could lead back to this host.
    private static var socket: String {
        let environment = ProcessInfo.processInfo.environment
        let chosen = NodeList.names(in: environment["MAGPIE_NODE"] ?? "")
        return chosen.lazy.compactMap(Endpoint.socketPath).first ?? LocalSocket.find(environment)
    }

    private static func accept(_ channel: any Channel) throws {
        let (near, path) = (SpliceEnd(isSocket: false), socket)
        let stream = TunnelStream { _, stream in
            connect(to: path, on: channel.eventLoop).assumeIsolated().whenComplete { result in
                switch result {
                case .success(let far):
                    stream.send([":status": "200"])
                    near.join(far)
                case .failure(let error):
                    stream.send(refusal(Unreachable(node: "unix:\(path)", error), at: path))
                    channel.close(promise: nil)
                }
            }
        }
        try channel.pipeline.syncOperations.addHandlers(stream, near)
    }

    private static func connect(
        to path: String, on loop: any EventLoop, triesLeft: Int = Endpoint.busyRetriesMax
    ) -> EventLoopFuture<SpliceEnd> {
        let end = SpliceEnd()
        return ClientBootstrap(group: loop).channelInitializer { $0.pipeline.addHandler(end) }
            .connect(unixDomainSocketPath: path).map { _ in end }
            .flatMapError { error in
                guard (error as? IOError)?.errnoCode == EAGAIN, triesLeft > 0 else {
                    return loop.makeFailedFuture(error)
                }
                return loop.flatScheduleTask(in: TimeAmount(Endpoint.busyPause)) {
                    connect(to: path, on: loop, triesLeft: triesLeft - 1)
                }.futureResult
            }
    }

    private static func refusal(_ failure: Unreachable, at path: String) -> HPACKHeaders {
        func encoded(_ text: String) -> String {
            text.addingPercentEncoding(withAllowedCharacters: .alphanumerics) ?? ""
        }
        let absent =
            "Is a daemon running there, as your user or with --user-group? "
            + "'client cluster up' starts it"
        return [
            ":status": "502", TunnelStream.causeHeader: encoded("\(path): \(failure.cause)"),
            TunnelStream.remedyHeader: encoded(failure.isDenied ? failure.remedy : absent),
        ]
    }
}
