import Glibc
import OperatingSystem

/// A file, pipe or socket on standard input, which the shell's next command may read too.
package struct SharedInput: Sendable {
    /// How many bytes this process has consumed.
    package private(set) var place: UInt64 = 0
    private let descriptor = Descriptor.input
    private let end = InputEnd()

    /// The longest pause between two looks at an empty pipe.
    private static let pauseMax: Duration = .milliseconds(50)

    /// Looks at standard input; `nil` if it is a device, or has ended.
    package init?() {
        guard let status = descriptor.rawStatus,
            [S_IFREG, S_IFIFO, S_IFSOCK].contains(status.st_mode & S_IFMT),
            descriptor.peek().map({ !$0.isEmpty }) ?? (errno == EAGAIN)
        else { return nil }
    }

    /// Waits for the next bytes, and leaves them unread; empty at the end.
    package func next() async throws -> [UInt8] {
        var pause = Duration.microseconds(200)
        while true {
            if let bytes = descriptor.peek() {
                if bytes.isEmpty { try await end.settle() }
                return bytes
            }
            guard errno == EAGAIN else { throw Files.failure("read", "standard input") }
            try await Task.sleep(for: pause)
            pause = min(pause * 2, Self.pauseMax)
        }
    }

    /// Consumes bytes that `next` has returned, or goes back in a file; returns whether it could.
    package mutating func move(to target: UInt64) -> Bool {
        let step = Int(target) - Int(place)
        let isMoved =
            step == 0 || lseek(descriptor.number, step, SEEK_CUR) >= 0
            || step > 0 && descriptor.unreadCount >= step
                && descriptor.read(atMost: step)?.count == step
        if isMoved { place = target }
        return isMoved
    }
}
