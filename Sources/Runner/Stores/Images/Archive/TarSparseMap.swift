/// Maps the data of a sparse file in a tar archive to its offsets in the unpacked file.
///
/// Source: GNU tar's manual, "Storing Sparse Files": the old GNU format, and pax 0.0, 0.1 and 1.0.
struct TarSparseMap {
    /// A range of a sparse file whose bytes are stored in the archive.
    struct Extent {
        var offset: UInt64
        var sizeBytes: UInt64
    }

    /// The size of the whole file, holes included.
    let sizeBytes: UInt64
    /// The extents by ascending offset; together they cover exactly the stored bytes.
    let extents: [Extent]

    /// How many blocks of 512 bytes one map may take.
    static let blocksMax = 2_048

    /// Reads the sparse map of the entry whose header was just read; `nil` if it is not sparse.
    ///
    /// `stored` is the entry's byte count, and is reduced by any map that precedes the data.
    static func read(
        _ header: TarHeader, _ records: TarRecords, from stream: ByteStream, stored: inout UInt64
    ) throws(ImageError) -> TarSparseMap? {
        var size = (records["GNU.sparse.realsize"] ?? records["GNU.sparse.size"]).flatMap(decimal)
        let numbers: [UInt64?]
        if header.type == "S" {
            size = octal(header.block[483..<495])
            numbers = try oldNumbers(header, stream)
        } else if records["GNU.sparse.major"].flatMap(decimal) == 1 {
            numbers = try leadingNumbers(stream, &stored)
        } else if let list = records["GNU.sparse.map"] {
            numbers = list.split(separator: UInt8(ascii: ",")).map(decimal)
        } else if size != nil {
            numbers = records.sparseNumbers.map(decimal)
        } else {
            return nil
        }
        guard let size, size <= UInt64(Int64.max), numbers.count.isMultiple(of: 2) else {
            throw damaged(stream)
        }
        var extents: [Extent] = []
        var end: UInt64 = 0
        for index in stride(from: 0, to: numbers.count, by: 2) {
            guard let offset = numbers[index], let length = numbers[index + 1], offset >= end,
                offset <= size, length <= size - offset
            else { throw damaged(stream) }
            extents.append(Extent(offset: offset, sizeBytes: length))
            end = offset + length
        }
        guard extents.reduce(0, { $0 + $1.sizeBytes }) == stored else { throw damaged(stream) }
        return TarSparseMap(sizeBytes: size, extents: extents)
    }

    /// Reads a sparse map in the old GNU format: 4 extents in the header, 21 per further block.
    private static func oldNumbers(
        _ header: TarHeader, _ stream: ByteStream
    ) throws(ImageError) -> [UInt64?] {
        var numbers: [UInt64?] = []
        var (block, begin, end) = (header.block, 386, 482)
        for _ in 0..<blocksMax {
            for place in stride(from: begin, to: end, by: 24) where block[place] != 0 {
                numbers.append(octal(block[place..<place + 12]))
                numbers.append(octal(block[place + 12..<place + 24]))
            }
            if block[end] == 0 { return numbers }
            (block, begin, end) = (try stream.bytes(512), 0, 504)
            guard block.count == 512 else { break }
        }
        throw damaged(stream)
    }

    /// Reads a pax 1.0 sparse map from the blocks before a file's data: the extent count, then the
    /// extents, one number per line.
    private static func leadingNumbers(
        _ stream: ByteStream, _ stored: inout UInt64
    ) throws(ImageError) -> [UInt64?] {
        var numbers: [UInt64?] = []
        var line: [UInt8] = []
        for _ in 0..<blocksMax {
            guard stored >= 512 else { break }
            stored -= 512
            for byte in try stream.bytes(512) {
                guard byte == 0x0A else {
                    line.append(byte)
                    continue
                }
                numbers.append(decimal(line))
                line = []
                if numbers[0] == UInt64((numbers.count - 1) / 2) {
                    return Array(numbers.dropFirst())
                }
            }
        }
        throw damaged(stream)
    }

    private static func decimal(_ text: some Collection<UInt8>) -> UInt64? {
        UInt64(String(decoding: text, as: UTF8.self))
    }

    private static func octal(_ field: ArraySlice<UInt8>) -> UInt64? {
        TarHeader.number(field).flatMap(UInt64.init(exactly:))
    }

    private static func damaged(_ stream: ByteStream) -> ImageError {
        ImageError(.corrupt, "\(stream.subject) is damaged: invalid sparse file map")
    }
}
