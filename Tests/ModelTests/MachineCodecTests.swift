import Model
import Testing

/// The encoding of machine faults and GPU readings.
@Suite struct MachineCodecTests {
    private func copy(_ faults: [MachineFault]) throws -> [MachineFault] {
        var writer = ByteWriter()
        MachineFault.encode(faults, into: &writer)
        var reader = ByteReader(writer.bytes)
        return try MachineFault.list(from: &reader)
    }

    @Test(arguments: MachineFault.Kind.allCases)
    func `faults round-trip up to their bounds`(kind: MachineFault.Kind) throws {
        let subject = String(repeating: "x", count: MachineFault.subjectSizeBytesMax)
        let most = Array(repeating: MachineFault(kind, subject), count: MachineFault.countMax)
        #expect(try copy(most) == most)
        #expect(throws: CodecError.self) { try copy(most + [MachineFault(kind)]) }
        #expect(throws: CodecError.self) { try copy([MachineFault(kind, subject + "x")]) }
    }

    @Test func `a fault of a newer version is skipped`() throws {
        var reader = ByteReader([2, 200, 1, 65, 6, 1, 66])
        #expect(try MachineFault.list(from: &reader) == [MachineFault(.unmounted, "B")])
    }

    @Test func `a reading tells zero from unknown, and cuts long texts between characters`() throws
    {
        var reading = GPUReading(Device(resource: "gpu", name: "a/gpu=0"), model: "A100")
        #expect(try GPUReading(decoding: reading.encoded) == reading)
        (reading.memoryBytes, reading.percent, reading.isBusy) = (80 << 30, 0, true)
        reading.holder = TaskID("019a0000-0000-7000-8000-000000000001")
        #expect(try GPUReading(decoding: reading.encoded) == reading)
        reading.outsiders = String(repeating: "€", count: 100)
        #expect(
            try GPUReading(decoding: reading.encoded).outsiders == String(repeating: "€", count: 85)
        )
    }

    @Test(arguments: [nil, 0, 100] as [UInt64?])
    func `a reason keeps its GPUs beside its text, if they fit`(figure: UInt64?) throws {
        var usage = GPUUsage(names: ["0", "1:2"])
        (usage.meanPercent, usage.peakMebibytes) = (figure, figure.map { $0 * 2 })
        let reason = try OutcomeReason(decoding: OutcomeReason("why", gpus: usage).encoded)
        #expect(reason.gpus == usage && reason.text == "why")
        usage.names = Array(repeating: "0", count: OutcomeReason.sizeBytesMax)
        #expect(OutcomeReason("why", gpus: usage) == OutcomeReason("why"))
    }
}
