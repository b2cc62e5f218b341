import Glibc
import Model

/// Records unfinished uploads of data sets, so that their blobs are not garbage-collected.
///
/// An upload may take days, and be resumed after a pause or a restart. The methods block.
package struct LongUploads: Sendable {
    let directory: String
    /// How long an upload counts as unfinished after it was begun or resumed.
    let keptTime: Duration

    /// The most uploads that are recorded; one record is enough to protect every upload's blobs.
    private static let countMax = 1_024

    /// Notes that an upload begins or resumes; `name` must be a valid file name.
    package func begin(_ name: String) {
        guard Files.names(in: directory).count < Self.countMax else { return }
        try? Files.makeDirectory(directory)
        end(name)
        try? Files.write([], to: "\(directory)/\(name)")
    }

    /// Whether an upload of this name has begun, and not ended.
    func has(_ name: String) -> Bool { Files.exists("\(directory)/\(name)") }

    /// Notes that an upload's tree is stored.
    package func end(_ name: String) { unlink("\(directory)/\(name)") }

    /// Whether any upload is unfinished at a time in nanoseconds since 1970; forgets old ones.
    func hasAny(at now: Int64) -> Bool {
        let oldest = WallTime(milliseconds: (now - keptTime.nanoseconds) / 1_000_000)
        for name in Files.names(in: directory)
        where Files.written("\(directory)/\(name)").map({ $0 < oldest }) == true { end(name) }
        return !Files.names(in: directory).isEmpty
    }
}
