import Testing

@testable import Console

@Suite struct ProgressTests {
    @Test func `a line shows bytes, rate and time left, and never wraps`() {
        var line = ProgressLine(
            label: "uploading", doneBytes: 100 << 20, totalBytes: 200 << 20,
            bytesPerSecond: 1_048_576)
        #expect(
            line.text(columns: 68)
                == "uploading [=====>    ] 100 MiB of 200 MiB, 1.0 MiB/s, 1:40 left")
        #expect(line.text(columns: 29) == "uploading 100 MiB of 200 MiB")
        for done: UInt64 in [0, 1 << 20, 200 << 20, .max] {
            line.doneBytes = done
            #expect((1...200).allSatisfy { line.text(columns: $0).count < $0 })
        }
        (line.doneBytes, line.totalBytes, line.bytesPerSecond) = (5, nil, 0)
        #expect(line.text(columns: 80) == "uploading 5 B")
    }

    @Test func `the rate follows the latest samples, also after a restart`() {
        var rate = TransferRate()
        let start = ContinuousClock.now
        for second in 0...100 { rate.record(UInt64(min(second, 50)), at: start + .seconds(second)) }
        #expect(rate.bytesPerSecond == 0)
        rate.record(0, at: start + .seconds(101))
        rate.record(8, at: start + .seconds(103))
        #expect(rate.bytesPerSecond == 4)
    }
}
