import Foundation
import SimulationHarness

/// Reads a file with recorded tasks, which gzip may have compressed.
struct TraceFile {
    /// The file's path.
    let path: String
    /// The largest allowed size after decompression, in bytes.
    var sizeBytesMax = 256 << 20

    /// Reads the file's text.
    ///
    /// - Throws: A `StudyFileError` that names the file.
    func text() throws -> String {
        guard let file = FileHandle(forReadingAtPath: path) else {
            throw failure("cannot read the file")
        }
        var data = try content(of: file)
        if data.starts(with: [0x1F, 0x8B]) { data = try decompressed(file) }
        guard !data.starts(with: [0xFF, 0xFE]), !data.starts(with: [0xFE, 0xFF]) else {
            throw failure("is UTF-16; convert it with iconv -f UTF-16 -t UTF-8")
        }
        if let text = String(data: data, encoding: .utf8) { return text }
        // Tolerate invalid UTF-8 in SWF: only its comments have text, and old ones are Latin-1.
        let text = String(decoding: data, as: UTF8.self)
        guard SWFLog.describes(text, path: path) else { throw failure("is not valid UTF-8") }
        return text
    }

    private func content(of file: FileHandle) throws -> Data {
        var data = Data()
        while data.count <= sizeBytesMax {
            let piece: Data?
            do { piece = try file.read(upToCount: 1 << 20) } catch {
                throw failure("cannot read the file")
            }
            guard let piece, !piece.isEmpty else { return data }
            data += piece
        }
        throw failure("has more than \(sizeBytesMax) bytes of text; split the file")
    }

    private func decompressed(_ file: FileHandle) throws -> Data {
        let (gzip, output) = (Process(), Pipe())
        gzip.executableURL = URL(fileURLWithPath: "/usr/bin/env")
        gzip.arguments = ["gzip", "--decompress", "--stdout"]
        (gzip.standardInput, gzip.standardOutput) = (file, output)
        let problem = failure(
            "gzip cannot decompress it; is the file complete, and gzip installed?")
        guard (try? file.seek(toOffset: 0)) != nil, (try? gzip.run()) != nil else { throw problem }
        let data = Result { try content(of: output.fileHandleForReading) }
        // Close the pipe, so that gzip exits even if it has more to write.
        try? output.fileHandleForReading.close()
        gzip.waitUntilExit()
        if case .success = data, gzip.terminationStatus != 0 { throw problem }
        return try data.get()
    }

    private func failure(_ message: String) -> StudyFileError {
        StudyFileError(file: path, line: nil, message: message)
    }
}
