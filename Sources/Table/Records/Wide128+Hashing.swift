import Gossip
import Model

extension Wide128 {
    /// Derives a task ID's or boot ID's bits from a parent's ID and a number, with BLAKE2b.
    init(hashing purpose: String, _ parent: TaskID, _ number: UInt64) {
        var message = ByteWriter(reservingBytes: 48)
        message.raw(purpose.utf8)
        message.wide(parent.value)
        message.fixed64(number)
        let digest = Hash.blake2b(message.bytes)
        func word(_ range: Range<Int>) -> UInt64 {
            digest[range].reduce(0) { $0 << 8 | UInt64($1) }
        }
        self.init(high: word(0..<8), low: word(8..<16))
    }
}
