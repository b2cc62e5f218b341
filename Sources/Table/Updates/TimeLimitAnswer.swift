package import Model

/// The time limit that a node enforces for an attempt, in answer to the latest request.
package struct TimeLimitAnswer: Hashable, Sendable {
    /// Why a node keeps the former limit.
    package enum Obstacle: Hashable, Sendable {
        /// The node is already stopping the program.
        case stopping
        /// The timer inside the container is from a release that cannot change it.
        case olderTimer
        /// More time would delay this task, for which room is kept.
        case keptRoom(TaskID)
    }

    /// The attempt.
    package var token: FencingToken
    /// The stamp of the request.
    package let stamp: WallTime
    /// The value of the request, since two nodes may give different requests the same stamp.
    private let value: UInt64
    /// Whether the node's disk has the answer, so that it outlasts a restart of the daemon.
    package var isConfirmed = false
    /// How often the node has answered this request before; it answers again after a restart.
    package var round: UInt8 = 0
    /// The limit that is enforced; `nil` for none.
    package var limit: Duration?
    /// Why `limit` is not the requested one.
    package var obstacle: Obstacle?

    /// Makes the answer that grants a request.
    package init(to request: TaskUpdates.Register, token: FencingToken) {
        (self.token, stamp, limit) = (token, request.stamp, request.timeLimit)
        value = UInt64(bitPattern: request.value)
    }

    /// Whether this answers the request, or a later one.
    func covers(_ request: TaskUpdates.Register) -> Bool {
        (stamp, value) >= (request.stamp, UInt64(bitPattern: request.value))
    }
}

extension TimeLimitAnswer: WireCodable {
    /// Writes the fields so that the later answer has the larger encoding.
    package func encode(into writer: inout ByteWriter) {
        writer.fixed64(UInt64(token.generation))
        writer.fixed64(token.index)
        writer.fixed64(UInt64(clamping: stamp.milliseconds))
        writer.fixed64(value)
        writer.bool(isConfirmed)
        writer.byte(round)
        writer.varint(UInt64(clamping: limit?.nanoseconds ?? 0))
        switch obstacle {
        case nil: writer.byte(0)
        case .stopping: writer.byte(1)
        case .olderTimer: writer.byte(2)
        case .keptRoom(let task):
            writer.byte(3)
            task.encode(into: &writer)
        }
    }

    package init(from reader: inout ByteReader) throws(CodecError) {
        guard let generation = UInt32(exactly: try reader.fixed64()) else { throw .outOfBounds }
        token = FencingToken(generation: generation, index: try reader.fixed64())
        stamp = try WallTime(stampFrom: &reader)
        value = try reader.fixed64()
        isConfirmed = try reader.bool()
        round = try reader.byte()
        let nanoseconds = try reader.varint(max: UInt64(TaskUpdate.timeLimitMax.nanoseconds))
        limit = nanoseconds == 0 ? nil : .nanoseconds(nanoseconds)
        switch try reader.byte() {
        case 0: obstacle = nil
        case 1: obstacle = .stopping
        case 2: obstacle = .olderTimer
        case 3: obstacle = .keptRoom(try TaskID(from: &reader))
        default: throw .malformed
        }
    }
}
