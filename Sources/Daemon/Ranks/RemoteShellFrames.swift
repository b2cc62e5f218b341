import Model
import NIOCore

/// Frames sent to `magpie-rsh`; see `Sources/Chunk/rsh.c` for the format.
enum RemoteShellFrames {
    private enum Kind: UInt8 {
        case output = 1
        case errors = 2
        case exit = 3
    }

    /// An empty frame; writing it fails if `magpie-rsh` is gone.
    static let probe = frame(.output, [])

    /// Encodes a reply as frames; `next` is the next offset to read, or `nil` at the end.
    static func frames(of answer: ExecSessionReply) -> (ByteBuffer, next: UInt64?) {
        guard case .output(let runs, let next, let end) = answer else {
            if case .refused(_, let reason) = answer { return (failure(reason), nil) }
            return (failure("the session has ended"), nil)
        }
        var buffer = probe
        for run in runs {
            buffer.writeImmutableBuffer(frame(run.stream == .stderr ? .errors : .output, run.bytes))
        }
        switch end {
        case nil: return (buffer, next)
        case .exited(let code)?: buffer.writeMultipleIntegers(Kind.exit.rawValue, code)
        case .failed(let cause)?: buffer.writeImmutableBuffer(failure(cause.message))
        }
        return (buffer, nil)
    }

    /// An error message, and ssh's exit code for its own failures (255).
    static func failure(_ reason: String) -> ByteBuffer {
        var buffer = frame(.errors, Array("magpie-rsh: \(reason)\n".utf8))
        buffer.writeMultipleIntegers(Kind.exit.rawValue, Int32(255))
        return buffer
    }

    private static func frame(_ kind: Kind, _ bytes: [UInt8]) -> ByteBuffer {
        var buffer = ByteBuffer()
        buffer.writeMultipleIntegers(kind.rawValue, UInt32(bytes.count))
        buffer.writeBytes(bytes)
        return buffer
    }
}
