import Foundation
import Glibc
import SimulationHarness
import Synchronization

/// A study's append-only results file, with a line of JSON for each finished run.
///
/// An interrupted write leaves at most a partial line, which the next open removes.
final class StudyStore: Sendable {
    /// The file.
    let path: String
    /// The records that the file held when it was opened, by key.
    let records: [String: StudyRecord]
    private let descriptor: Mutex<Int32>

    /// How long a line may be, in bytes.
    static let lineBytesMax = 4 << 20

    /// Opens or creates the file.
    ///
    /// - Throws: A `StudyFileError` if another process has locked it, if it can't be read or
    ///   written, or if a complete line is not a record; the file is unchanged then.
    init(path: String) throws {
        self.path = path
        let descriptor = open(path, O_RDWR | O_CREAT | O_APPEND | O_CLOEXEC, 0o644)
        guard descriptor >= 0 else {
            throw StudyStore.failure(path, "cannot open the file: \(StudyStore.cause)")
        }
        do {
            guard flock(descriptor, LOCK_EX | LOCK_NB) == 0 else {
                throw StudyStore.failure(
                    path,
                    "is in use by another 'simulate study'; wait for it, or choose another "
                        + "directory with --out")
            }
            let handle = FileHandle(fileDescriptor: descriptor, closeOnDealloc: false)
            let content = try handle.readToEnd() ?? Data()
            records = try StudyStore.records(in: content, path)
            let whole = content.lastIndex(of: UInt8(ascii: "\n")).map { $0 + 1 } ?? 0
            guard whole == content.count || ftruncate(descriptor, off_t(whole)) == 0 else {
                throw StudyStore.failure(
                    path, "cannot remove the incomplete last line: \(StudyStore.cause)")
            }
        } catch {
            close(descriptor)
            throw error
        }
        self.descriptor = Mutex(descriptor)
    }

    deinit {
        descriptor.withLock {
            // Unlock explicitly: a forked child shares the descriptor until it calls exec.
            flock($0, LOCK_UN)
            close($0)
        }
    }

    /// Adds a run; it is on disk when this returns.
    ///
    /// - Throws: A `StudyFileError` if the write fails; the file is unchanged then.
    func append(_ record: StudyRecord) throws {
        var line = try StudyStore.encoder.encode(record)
        line.append(UInt8(ascii: "\n"))
        try descriptor.withLock { descriptor in
            let length = lseek(descriptor, 0, SEEK_END)
            let written = line.withUnsafeBytes { write(descriptor, $0.baseAddress, $0.count) }
            guard written == line.count, fsync(descriptor) == 0 else {
                let isCut = (0..<line.count).contains(written)
                let cause = isCut ? "no space for a complete line" : StudyStore.cause
                // Remove the partial line, or the next record would be appended to it.
                _ = ftruncate(descriptor, length)
                throw StudyStore.failure(path, "cannot write to the file: \(cause)")
            }
        }
    }

    /// Performs `action` while no line is being written.
    func undisturbed(_ action: () -> Void) {
        descriptor.withLock { _ in action() }
    }

    private static func records(in content: Data, _ path: String) throws -> [String: StudyRecord] {
        var records: [String: StudyRecord] = [:]
        var rest = content[...]
        var number = 0
        while let end = rest.firstIndex(of: UInt8(ascii: "\n")) {
            number += 1
            let line = rest[..<end]
            rest = rest[(end + 1)...]
            let record =
                line.count <= lineBytesMax
                ? try? JSONDecoder().decode(StudyRecord.self, from: Data(line)) : nil
            guard let record else {
                throw StudyFileError(
                    file: path, line: number,
                    message: "is not a study run; delete the line, or choose another directory "
                        + "with --out")
            }
            records[record.key] = record
        }
        return records
    }

    private static let encoder: JSONEncoder = {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        return encoder
    }()

    private static var cause: String { String(cString: strerror(errno)) }

    private static func failure(_ path: String, _ message: String) -> StudyFileError {
        StudyFileError(file: path, line: nil, message: message)
    }
}
