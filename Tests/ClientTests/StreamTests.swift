import Dispatch
import Glibc
import Synchronization
import TestSupport
import Testing

@testable import APIClient
@testable import Client
@testable import Console

/// Standard streams that another program has made non-blocking.
@Suite(.sharesCore, .timeLimit(.minutes(30))) struct StreamTests {
    @Test func `a full stream is waited for, and an empty one is not EOF`() throws {
        var ends: [Int32] = [0, 0]
        try #require(pipe(&ends) == 0)
        let (input, output) = (ends[0], ends[1])
        for end in ends { try #require(fcntl(end, F_SETFL, O_NONBLOCK) == 0) }
        // Write far more than a pipe's buffer holds.
        let bytes = (0..<1 << 20).map { UInt8(truncatingIfNeeded: $0 / 251) }
        DispatchQueue.global().async {
            Output.write(bytes, to: output)
            close(output)
        }
        let heard = try #require(readToEnd(input), "the stream never ended")
        let isWhole = heard == bytes
        try #require(isWhole, "\(heard.count) of \(bytes.count) bytes")
        close(input)
    }

    /// Reads on another thread, since the suite's time limit cannot interrupt a blocking read.
    private func readToEnd(_ input: Int32) -> [UInt8]? {
        let heard = Mutex<[UInt8]>([])
        let isDone = DispatchSemaphore(value: 0)
        DispatchQueue.global().async {
            while case let chunk = InputForwarder.chunk(of: input), !chunk.isEmpty {
                heard.withLock { $0 += chunk }
            }
            isDone.signal()
        }
        return isDone.wait(timeout: .now() + 240) == .success ? heard.withLock { $0 } : nil
    }

    @Test func `a closed terminal is distinguished from a closed pipe`() throws {
        var (far, near): (Int32, Int32) = (-1, -1)
        try #require(openpty(&far, &near, nil, nil, nil) == 0)
        #expect(!Output.isHungUp(near))
        close(far)
        #expect(Output.write([1], to: near)?.code == EIO)
        #expect(Output.isHungUp(near))
        close(near)
        var ends: [Int32] = [0, 0]
        try #require(pipe(&ends) == 0)
        close(ends[0])
        #expect(!Output.isHungUp(ends[1]))
        close(ends[1])
    }
}
