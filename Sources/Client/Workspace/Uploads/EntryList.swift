import Console
import ControlAPI
import FileTrees
import Glibc
import Model
import OperatingSystem
import Secrets

/// The entries of `--each-line`, spooled so that memory use stays constant.
package struct EntryList: Sendable {
    private let spool = Spool()
    private let path: String

    private static let blockSizeBytes = 64 << 10
    private static let nulAdvice = "use -0 with NUL-separated entries, as from 'find -print0'"

    /// How many entries there are.
    package var count: Int { spool.count }

    /// Reads all of a file, or of standard input for `-`.
    ///
    /// - Throws: `InvalidInput` that names the line that is wrong.
    package init(path: String, isNulSeparated: Bool) throws {
        self.path = path
        guard let file = path == "-" ? .input : Descriptor(path: path, O_RDONLY | O_NOCTTY) else {
            throw unreadable(errno)
        }
        guard isatty(file.number) == 0 else {
            throw invalid("the input is a terminal; pipe the entries in, or name a file")
        }
        if isNulSeparated { try readFields(file) } else { try readLines(file) }
        guard count > 0 else { throw invalid("the list is empty, so there is nothing to run") }
    }

    /// The entry of the array member at `index`; `nil` if there is none.
    package func entry(_ index: UInt32) throws -> ArraySlice<UInt8>? {
        (1...count).contains(Int(index)) ? try spool.record(at: Int(index) - 1) : nil
    }

    /// Packs the array's entries into a tree in the format that nodes read; blocks while the sink
    /// is busy.
    func pack(into sink: some BlobSink) throws -> FileTree {
        let packer = ArrayEntryPacker(into: sink)
        for position in 0..<count { try packer.add(spool.record(at: position)) }
        return try packer.finish()
    }

    private func readLines(_ file: Descriptor) throws {
        // Accept UTF-16 only with a BOM, since `find -print0` output looks like UTF-16.
        var reader = TextLineReader(needsMark: true, lineSizeBytesMax: ArrayEntries.sizeBytesMax)
        var number = 0
        do {
            try forEachBlock(of: file) { block in
                for line in try reader.lines(in: block, isLast: block.isEmpty) {
                    number += 1
                    guard let text = String(validating: line, as: UTF8.self) else {
                        throw invalid(
                            "line \(number) is not UTF-8; save the list as UTF-8, or \(Self.nulAdvice)"
                        )
                    }
                    if let entry = Self.entry(in: text) { try add(entry) }
                }
            }
        } catch TextLineReader.Failure.nul(let line) {
            throw invalid(
                "line \(line) has a NUL byte; \(Self.nulAdvice), or save the list as UTF-8")
        } catch TextLineReader.Failure.brokenEncoding(let line) {
            throw invalid("line \(line) is not valid UTF-16 or UTF-32; save the list as UTF-8")
        } catch TextLineReader.Failure.tooLong(let line) {
            throw tooLong("line \(line)")
        }
    }

    /// A line without the spaces around it; `nil` if it is blank.
    ///
    /// Tabs stay, since they separate fields.
    private static func entry(in line: String) -> [UInt8]? {
        guard !line.unicodeScalars.allSatisfy(\.properties.isWhitespace) else { return nil }
        func isSpace(_ scalar: Unicode.Scalar) -> Bool {
            scalar != "\t" && scalar.properties.isWhitespace
        }
        var scalars = line.unicodeScalars.drop(while: isSpace)
        while scalars.last.map(isSpace) == true { scalars = scalars.dropLast() }
        return Array(Substring(scalars).utf8)
    }

    private func readFields(_ file: Descriptor) throws {
        var entry: [UInt8] = []
        try forEachBlock(of: file) { block in
            let parts = block.split(separator: 0, omittingEmptySubsequences: false)
            for (place, part) in parts.enumerated() {
                entry += part
                guard entry.count <= ArrayEntries.sizeBytesMax else {
                    throw tooLong("entry \(count + 1)")
                }
                guard place + 1 < parts.count || block.isEmpty && !entry.isEmpty else { continue }
                try add(entry)
                entry.removeAll(keepingCapacity: true)
            }
        }
    }

    /// Calls `body` with each block of a file, and then with an empty block.
    private func forEachBlock(of file: Descriptor, _ body: ([UInt8]) throws -> Void) throws {
        var buffer = [UInt8](repeating: 0, count: Self.blockSizeBytes)
        while true {
            let size = buffer.withUnsafeMutableBytes { file.readPart(into: $0) }
            guard let size else { throw unreadable(errno) }
            try body(Array(buffer[..<size]))
            if size == 0 { return }
        }
    }

    private func add(_ entry: [UInt8]) throws {
        guard count < MemberIndices.countMax else {
            throw invalid(
                "there are more than \(count) entries; split the list into several arrays")
        }
        try spool.append(entry)
    }

    private func tooLong(_ subject: String) -> InvalidInput {
        invalid(
            "\(subject) is longer than \(ArrayEntries.sizeBytesMax) bytes; put large inputs in "
                + "files, and list their names")
    }

    private func unreadable(_ code: Int32) -> InvalidInput {
        invalid("the list \(TextFile.Failure.unreadable(code))")
    }

    private func invalid(_ cause: String) -> InvalidInput {
        InvalidInput("run: --each-line \(Shell.quoted(path)): \(cause)")
    }
}
