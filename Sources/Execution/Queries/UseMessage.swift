import Messaging
import Model

/// Messages about resource use between nodes; may be lost.
enum UseMessage: Equatable {
    /// Asks for current resource use; the answer echoes `sent`, the sender's monotonic time.
    case query(sent: Instant)
    /// The CPU and memory that the sender's tasks use; `nil` when it has no recent measurement.
    case answer(Resources?, sent: Instant)
    /// Asks for a part of the receiver's `UseHistory`.
    case historyQuery(MeasureID, UseQuery)
    /// The answer to a history query.
    case history(MeasureID, TimeSeries<Resources>)
    /// GPU readings, sent with `answer` if the sender has GPUs.
    case gpus([GPUReading], sent: Instant)
}

extension UseMessage: WireCodable {
    func encode(into writer: inout ByteWriter) {
        switch self {
        case .query(let sent):
            writer.byte(1)
            writer.signed(sent.nanoseconds)
        case .answer(let use, let sent):
            writer.byte(use == nil ? 2 : 3)
            writer.signed(sent.nanoseconds)
            if let use { Self.write(use, into: &writer) }
        case .gpus(let readings, let sent):
            let form = Self.form(of: readings)
            writer.byte(form)
            writer.signed(sent.nanoseconds)
            writer.list(readings) { $1.encode(into: &$0) }
            for reading in readings where form > 6 { writer.varint(reading.idleSeconds) }
            for reading in readings where form > 7 {
                writer.list(reading.parts) { writer, part in
                    part.task.encode(into: &writer)
                    writer.varint(UInt64(part.mebibytes))
                    writer.bool(part.usedMebibytes != nil)
                    if let used = part.usedMebibytes { writer.varint(UInt64(used)) }
                }
            }
        case .historyQuery(let id, let query):
            writer.byte(4)
            writer.varint(id.value)
            writer.varint(UInt64(query.rangeSeconds))
            writer.bool(query.container != nil)
            query.container?.encode(into: &writer)
        case .history(let id, let series):
            writer.byte(5)
            writer.varint(id.value)
            writer.varint(UInt64(series.intervalSeconds))
            writer.varint(UInt64(series.samples.count))
            for sample in series.samples {
                writer.signed(sample.time.milliseconds)
                Self.write(sample.value, into: &writer)
            }
        }
    }

    init(from reader: inout ByteReader) throws(CodecError) {
        switch try reader.byte() {
        case 1: self = .query(sent: Instant(nanoseconds: try reader.signed()))
        case 2: self = .answer(nil, sent: Instant(nanoseconds: try reader.signed()))
        case 3:
            let sent = Instant(nanoseconds: try reader.signed())
            self = .answer(try Self.readUse(&reader), sent: sent)
        case 4:
            let (id, range) = (MeasureID(try reader.varint()), try reader.varint32())
            let container = try reader.bool() ? try ContainerID(from: &reader) : nil
            self = .historyQuery(id, UseQuery(container: container, rangeSeconds: range))
        case 5:
            let id = MeasureID(try reader.varint())
            var series = TimeSeries<Resources>(intervalSeconds: Int(try reader.varint32()))
            for _ in 0..<(try reader.varint(max: UInt64(TimeSeries<Resources>.samplesMax))) {
                let time = WallTime(milliseconds: try reader.signed())
                series.samples.append(.init(time: time, value: try Self.readUse(&reader)))
            }
            self = .history(id, series)
        case let form where (6...8).contains(form):
            let sent = Instant(nanoseconds: try reader.signed())
            var readings = try reader.list(max: GPUReading.countMax, GPUReading.init(from:))
            for index in readings.indices where form > 6 {
                readings[index].idleSeconds = UInt64(try reader.varint32())
            }
            for index in readings.indices where form > 7 {
                readings[index].parts = try reader.list(max: GPUReading.partsMax, Self.readPart)
            }
            guard form == Self.form(of: readings) else { throw .notCanonical }
            self = .gpus(readings, sent: sent)
        default: throw .malformed
        }
    }

    /// The first byte of a message with readings: 6, or 7 with idle times, or 8 with parts too.
    private static func form(of readings: [GPUReading]) -> UInt8 {
        if readings.contains(where: { !$0.parts.isEmpty }) { return 8 }
        return readings.contains { $0.idleSeconds > 0 } ? 7 : 6
    }

    private static func readPart(_ reader: inout ByteReader) throws(CodecError) -> GPUReading.Part {
        let (task, mebibytes) = (try TaskID(from: &reader), try reader.varint32())
        let used = try reader.bool() ? try reader.varint32() : nil
        return GPUReading.Part(task: task, mebibytes: mebibytes, usedMebibytes: used)
    }

    private static func write(_ use: Resources, into writer: inout ByteWriter) {
        writer.varint(UInt64(use.cpuMillis))
        writer.varint(use.memoryBytes)
    }

    private static func readUse(_ reader: inout ByteReader) throws(CodecError) -> Resources {
        let cpu = try reader.varint32()
        return Resources(cpuMillis: cpu, memoryBytes: try reader.varint())
    }
}

extension Action {
    /// Sends a message to a peer.
    static func send(use message: UseMessage, to peer: NodeID, via channel: Channel = .datagram)
        -> Action
    {
        .send(.nodeUse(message.encoded[...]), to: peer, via: channel)
    }
}
