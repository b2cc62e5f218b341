import Model
import Testing

@Suite struct ByteSequenceTests {
    @Test func `the hash has the published values of FNV-1a, in one piece or in two`() {
        #expect("".utf8.fnv1a() == 0xCBF2_9CE4_8422_2325)
        #expect("foobar".utf8.fnv1a() == 0x8594_4171_F739_67E8)
        #expect("bar".utf8.fnv1a(after: "foo".utf8.fnv1a()) == 0x8594_4171_F739_67E8)
    }

    @Test func `each byte has two hexadecimal digits`() {
        #expect([UInt8(0), 15, 16, 255].hexadecimal == "000f10ff")
    }
}
