import Glibc
import Model

/// Says which download a journal file records; all paths are real ones.
package struct JournalHeader: Equatable, Sendable {
    /// The ID of the task, and its name; a data set has only a name.
    package var task = "", name = ""
    /// The start of the task's command line.
    package var program = ""
    /// The project that has the destination, or else the destination.
    package var root = "/"
    /// The project, or else the folder, in which the command was typed.
    package var start = ""
    /// The user's home, which has backups of its own.
    package var home = ""
    /// The local folder that stands for the top of the task's files, and the path that was asked for.
    package var top = "", path = ""
    /// Identifies the command, which may download several tasks.
    package var command = ""
    /// The name of the host on which the command ran; empty in the journals of 0.7.0.
    package var machine = ""

    package init() {}

    fileprivate static var fields: [WritableKeyPath<JournalHeader, String>] {
        [\.task, \.name, \.program, \.root, \.start, \.home, \.top, \.path, \.command, \.machine]
    }

    /// Where a local file is backed up: in the home if it lies there and outside the project.
    func backup(of real: TreePath) -> ReplacedFiles.Place {
        let isInHome = !home.isEmpty && TreePath(real: home).contains(real)
        let top = isInHome && !TreePath(real: root).contains(real) ? home : root
        return .init(folder: top, names: (real.relative(to: TreePath(real: top)) ?? real).names)
    }
}

/// The journal of one download: a header, and then entries, of which each path's last one holds.
///
/// Each record has its length and a hash, and the file is read up to the first damaged one.
package struct JournalFile: Sendable {
    let path: String

    private static let format = Array("magpie journal 1\n".utf8)
    private static let recordSizeBytesMax = 64 << 10

    /// The file's name, which is also that of its kept versions.
    package var name: String { Files.components(path).last ?? "" }

    var status: FileStatus? { Files.status(path).map { FileStatus($0) } }

    /// The time since the download's last change.
    package var age: Duration? {
        status.map { .nanoseconds(FileClock.now - $0.modifiedNanoseconds) }
    }

    /// Which download this is; `nil` if the file is gone or damaged.
    package var header: JournalHeader? {
        Descriptor(path: path)?.read(count: Self.recordSizeBytesMax)
            .flatMap { try? Self.decode($0, entryCountMax: 0).header }
    }

    /// The latest entry of each path.
    var entries: [TreePath: JournalEntry] {
        let bytes = Descriptor(path: path)?.read(count: Int(status?.sizeBytes ?? 0))
        let all = bytes.flatMap { try? Self.decode($0).entries } ?? []
        return Dictionary(all.lazy.map { ($0.path, $0) }) { $1 }
    }

    static func encode(_ header: JournalHeader, _ entries: some Sequence<JournalEntry>) -> [UInt8] {
        format + record { for field in JournalHeader.fields { $0.string(header[keyPath: field]) } }
            + entries.flatMap { record($0.encode) }
    }

    static func record(_ write: (inout ByteWriter) -> Void) -> [UInt8] {
        var (body, writer) = (ByteWriter(reservingBytes: 256), ByteWriter(reservingBytes: 256))
        write(&body)
        writer.blob(body.bytes)
        writer.fixed64(body.bytes.fnv1a())
        return writer.bytes
    }

    static func decode(_ bytes: [UInt8], entryCountMax: Int = .max) throws(CodecError) -> (
        header: JournalHeader, entries: [JournalEntry]
    ) {
        var reader = ByteReader(bytes)
        func next() throws(CodecError) -> ByteReader {
            let body = Array(try reader.blob(max: recordSizeBytesMax))
            guard try reader.fixed64() == body.fnv1a() else { throw .malformed }
            return ByteReader(body)
        }
        guard try reader.raw(format.count) == format[...] else { throw .malformed }
        var (first, header, entries) = (try next(), JournalHeader(), [JournalEntry]())
        for field in JournalHeader.fields where field != \.machine || first.remaining > 0 {
            header[keyPath: field] = try first.string(max: recordSizeBytesMax)
        }
        while entries.count < entryCountMax, var body = try? next(),
            let entry = try? JournalEntry(from: &body)
        {
            entries.append(entry)
        }
        return (header, entries)
    }
}
