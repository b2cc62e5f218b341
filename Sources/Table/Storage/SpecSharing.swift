import CRDT
import Model

/// Lets the specs of the table's records share the memory of equal lists and texts.
///
/// Tasks from one shell have the same variables, and decoding gives each its own copy. Values are
/// compared as bytes: Swift takes "é" and "e" with an accent for equal, but a program does not.
struct SpecSharing: Sendable {
    /// Values by their hash, each with a count of its users.
    ///
    /// A value evicts another one from its slot, so values that occur once cannot fill the pool. A
    /// count may then be too low, which costs one more copy; it is never too high.
    private struct Pool<Value: Sendable>: Sendable {
        private var slots: [UInt64: (hash: UInt64, value: Value, users: Int)] = [:]

        var count: Int { slots.count }

        /// Replaces a value with the pool's equal one, if there is one.
        mutating func take(_ value: inout Value, _ hash: UInt64, isSame: (Value, Value) -> Bool)
            -> Bool
        {
            let slot = hash % SpecSharing.slotsMax
            guard let known = slots[slot], known.hash == hash, isSame(known.value, value) else {
                return false
            }
            slots[slot]?.users += 1
            value = known.value
            return true
        }

        mutating func insert(_ value: Value, _ hash: UInt64) {
            slots[hash % SpecSharing.slotsMax] = (hash, value, 1)
        }

        /// Counts one user less; returns whether the pool still has the value.
        @discardableResult
        mutating func release(_ hash: UInt64) -> Bool {
            let slot = hash % SpecSharing.slotsMax
            guard let known = slots[slot], known.hash == hash else { return false }
            slots[slot] = known.users > 1 ? (hash, known.value, known.users - 1) : nil
            return known.users > 1
        }
    }

    /// The most values of each kind that are offered for sharing.
    static let slotsMax: UInt64 = 8_192
    /// The longest text that a `String` holds without memory of its own.
    private static let inlineSizeBytesMax = 15

    private var lists = Pool<[String]>()
    /// Single texts, and those of lists; jobs often differ in only one variable.
    private var texts = Pool<String>()
    private var software = Pool<TaskSoftware>()

    /// How many values are offered for sharing.
    var count: Int { lists.count + texts.count + software.count }

    /// An equal submission that uses the shared values; `release` it when its record goes.
    mutating func share(_ submission: Box<TaskRecord.Submission>) -> Box<TaskRecord.Submission> {
        var content = submission.content
        visit(&content.spec, lists: { $0.share(&$1) }, texts: { $0.share(&$1) })
        if var own = content.spec.software {
            let bytes = own.encoded
            let hash = Fingerprint.of(bytes)
            if !software.take(&own, hash, isSame: { known, _ in known.encoded == bytes }) {
                software.insert(own, hash)
            }
            content.spec.software = own
        }
        return Box(content)
    }

    /// Forgets the values that only this submission has used.
    mutating func release(_ submission: Box<TaskRecord.Submission>) {
        var spec = submission.content.spec
        visit(&spec, lists: { $0.release($1) }, texts: { $0.release($1) })
        if let own = spec.software { software.release(Fingerprint.of(own.encoded)) }
    }

    private mutating func visit(
        _ spec: inout TaskSpec, lists: (inout Self, inout [String]) -> Void,
        texts: (inout Self, inout String) -> Void
    ) {
        func list(_ values: inout [String]) { if !values.isEmpty { lists(&self, &values) } }
        func text(_ value: inout String?) {
            guard var present = value else { return }
            texts(&self, &present)
            value = present
        }
        list(&spec.command)
        list(&spec.environment)
        list(&spec.constraints)
        list(&spec.labels)
        list(&spec.localPaths)
        list(&spec.homePaths)
        list(&spec.outsidePaths)
        list(&spec.watchedFolders)
        list(&spec.localVariables)
        list(&spec.localOptions)
        text(&spec.workingDirectory)
        text(&spec.localHome)
        text(&spec.localFolder)
        text(&spec.localCommit)
    }

    private mutating func share(_ list: inout [String]) {
        let hash = Self.hash(list)
        if lists.take(&list, hash, isSame: { $0.elementsEqual($1, by: Self.isSame) }) { return }
        for index in list.indices { share(&list[index]) }
        lists.insert(list, hash)
    }

    private mutating func share(_ text: inout String) {
        guard text.utf8.count > Self.inlineSizeBytesMax else { return }
        let hash = Self.hash(text)
        if !texts.take(&text, hash, isSame: Self.isSame) { texts.insert(text, hash) }
    }

    private mutating func release(_ list: [String]) {
        guard !lists.release(Self.hash(list)) else { return }
        for text in list { release(text) }
    }

    private mutating func release(_ text: String) {
        if text.utf8.count > Self.inlineSizeBytesMax { texts.release(Self.hash(text)) }
    }

    private static func hash(_ list: [String]) -> UInt64 {
        list.reduce(0) { Fingerprint.mix($0 ^ hash($1)) }
    }

    private static func hash(_ text: String) -> UInt64 {
        var text = text
        return text.withUTF8 { utf8 in
            let (bytes, whole) = (UnsafeRawBufferPointer(utf8), utf8.count & ~7)
            var hash = bytes[whole...].reduce(UInt64(bytes.count)) { $0 << 8 | UInt64($1) }
            for offset in stride(from: 0, to: whole, by: 8) {
                let word = bytes.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
                hash = Fingerprint.mix(hash) ^ word
            }
            return Fingerprint.mix(hash)
        }
    }

    private static func isSame(_ left: String, _ right: String) -> Bool {
        var (left, right) = (left, right)
        return left.withUTF8 { bytes in right.withUTF8 { bytes.elementsEqual($0) } }
    }
}
