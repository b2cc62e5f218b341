import Model
import Testing

@testable import Runner

@Suite struct LogFollowerTests {
    private let start = ContinuousClock.now
    private let id = ContainerID(
        task: TaskID(Wide128(high: 1, low: 1)), token: FencingToken(generation: 1, index: 1))

    private func place(_ segment: UInt32) -> LogCursor { LogCursor(segment: segment, offset: 0) }

    private func chunk(_ begin: UInt32, _ next: UInt32) -> LogChunk {
        LogChunk(entries: [], begin: place(begin), next: place(next), isEnd: false)
    }

    @Test func `a reader keeps what it has yet to read, until it was silent for too long`() {
        var followers = LogFollowers()
        #expect(followers.place(in: id, at: start) == nil)
        followers.read(chunk(0, 2), of: id, from: .at(place(0)), at: start)
        // The reader's saved position does not advance yet, since the reply may have been lost.
        #expect(followers.place(in: id, at: start) == place(0))
        followers.read(chunk(0, 2), of: id, from: .at(place(0)), at: start)
        followers.read(chunk(2, 3), of: id, from: .at(place(2)), at: start)
        #expect(followers.place(in: id, at: start) == place(2))
        let end = start + LogFollowers.silenceMax
        #expect(followers.place(in: id, at: end - .nanoseconds(1)) == place(2))
        #expect(followers.place(in: id, at: end) == nil)
    }

    @Test func `only logs that were left too large are looked at again`() {
        var followers = LogFollowers()
        followers.expect(in: id, at: start)
        #expect(followers.expire(at: start) == [])
        followers.note(id, isLarge: true)
        // `expire` keeps returning a large log after its readers are gone, since the log must then
        // be trimmed.
        let end = start + LogFollowers.delayMax
        #expect(followers.expire(at: end) == [id])
        #expect(followers.expire(at: end) == [id])
        followers.note(id, isLarge: false)
        #expect(followers.expire(at: end) == [])
        followers.note(id, isLarge: true)
        followers.forget(id)
        #expect(followers.expire(at: end) == [])
    }

    @Test func `of several readers the slowest counts, also where they began together`() {
        var followers = LogFollowers()
        for _ in 0..<2 {
            followers.read(chunk(0, 1), of: id, from: .lastLines(9, of: nil), at: start)
        }
        followers.read(chunk(1, 5), of: id, from: .at(place(1)), at: start)
        followers.read(chunk(5, 6), of: id, from: .at(place(5)), at: start)
        #expect(followers.place(in: id, at: start) == place(0))
        followers.read(chunk(1, 5), of: id, from: .at(place(1)), at: start)
        #expect(followers.place(in: id, at: start) == place(1))
        followers.forget(id)
        #expect(followers.place(in: id, at: start) == nil)
    }

    @Test func `a new log is retained for a while for its first reader`() {
        var followers = LogFollowers()
        followers.expect(in: id, at: start)
        let end = start + LogFollowers.delayMax
        #expect(followers.place(in: id, at: end - .nanoseconds(1)) == .beginning)
        #expect(followers.place(in: id, at: end) == nil)
        // Once the first reader arrives, the log is retained only from that reader's position on.
        followers.read(chunk(0, 1), of: id, from: .at(.beginning), at: start)
        followers.read(chunk(1, 2), of: id, from: .at(place(1)), at: start)
        #expect(followers.place(in: id, at: start) == place(1))
    }

    @Test func `reads for log copies retain nothing, and tracked readers are limited`() {
        var followers = LogFollowers()
        followers.read(chunk(0, 1), of: id, from: .newest(after: .beginning), at: start)
        #expect(followers.place(in: id, at: start) == nil)
        for number in 0..<UInt32(LogFollowers.countMax) {
            let begin = LogStart.at(place(100 + number))
            followers.read(chunk(number, 100), of: id, from: begin, at: start)
        }
        #expect(followers.place(in: id, at: start) == place(0))
        followers.read(chunk(99, 100), of: id, from: .lastLines(1, of: nil), at: start)
        #expect(followers.place(in: id, at: start) == place(1))
    }
}
