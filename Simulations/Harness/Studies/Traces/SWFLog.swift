/// The unmodified records of a file in the Standard Workload Format.
///
/// Each line describes a job with 18 numbers; -1 means unknown. Comments begin with `;`, and those
/// of the form `; Name: value` describe the machine.
///
/// Source: Chapin et al., "Benchmarks and Standards for the Evaluation of Parallel Job Schedulers"
/// (JSSPP 1999).
package struct SWFLog: Sendable {
    /// The fields of a job's line that a replay uses; times are in seconds, and `nil` means
    /// unknown.
    struct Record: Sendable {
        var submitted: Double?
        var runTime: Double?
        /// The allocated processors, or else the requested ones.
        var processors: Int?
        var requestedTime: Double?
        var kibibytesPerProcessor: Double?
        var isPartial: Bool
        var isCanceled: Bool
        var user: Int?
        var followsAnother: Bool
    }

    /// The header's `MaxNodes`.
    package private(set) var nodeCount: Int?
    /// The header's `MaxProcs`.
    package private(set) var processorCount: Int?
    /// The jobs in the order of the file.
    private(set) var records: [Record] = []

    /// How many jobs a file may have.
    package static let recordsMax = 5_000_000
    /// How many processors a job or a machine may have.
    package static let processorsMax = 100_000_000
    /// The largest number allowed in a field; high enough for Unix times.
    private static let numberMax = 1e15
    /// How much of a field an error message quotes, in bytes.
    private static let quoteSizeBytesMax = 40

    private static let fieldNames = [
        "job number", "submit time", "wait time", "run time", "allocated processors", "CPU time",
        "used memory", "requested processors", "requested time", "requested memory", "status",
        "user", "group", "executable", "queue", "partition", "preceding job", "think time",
    ]

    private typealias Bytes = ArraySlice<UInt8>

    /// Whether a trace is in this format, by its file's name or its first line.
    package static func describes(_ text: String, path: String) -> Bool {
        if [".swf", ".swf.gz"].contains(where: path.lowercased().hasSuffix) { return true }
        let start = lines(of: Array(text.utf8.prefix(4_096)))
        guard let first = start.lazy.map(words).first(where: { !$0.isEmpty }) else { return false }
        // An SWF line has 18 numbers, but so does a line of a Sparrow trace for a job of 15 tasks.
        // The Sparrow line has 15 in its second field.
        return first[0].first == UInt8(ascii: ";")
            || first.count == fieldNames.count && !first[1].elementsEqual("15".utf8)
                && first.allSatisfy { number($0) != nil }
    }

    /// Reads a file's text.
    ///
    /// - Throws: A `StudyError` that names the first line which is wrong.
    package init(_ text: String, recordsMax: Int = SWFLog.recordsMax) throws(StudyError) {
        for (index, line) in SWFLog.lines(of: Array(text.utf8)).enumerated() {
            let parts = line.split(
                separator: UInt8(ascii: ";"), maxSplits: 1, omittingEmptySubsequences: false)
            let words = SWFLog.words(parts[0])
            do throws(StudyError) {
                if !words.isEmpty {
                    guard records.count < recordsMax else {
                        throw StudyError("more than \(recordsMax) jobs; split the file")
                    }
                    records.append(try SWFLog.record(words))
                } else if parts.count == 2 {
                    try read(comment: parts[1])
                }
            } catch {
                throw error.about("line \(index + 1)")
            }
        }
        guard !records.isEmpty else { throw StudyError("the trace has no jobs") }
    }

    /// The largest memory request per processor of any job, in bytes.
    package var bytesPerProcessorMax: Double {
        1_024 * (records.lazy.compactMap(\.kibibytesPerProcessor).max() ?? 0)
    }

    /// Reads the machine's size from a header line, and ignores other comments.
    private mutating func read(comment: Bytes) throws(StudyError) {
        let parts = comment.split(separator: UInt8(ascii: ":"), maxSplits: 1)
        guard parts.count == 2 else { return }
        let name = String(decoding: SWFLog.words(parts[0]).joined(), as: UTF8.self)
        // Ignore the sizes of cluster partitions, which may follow the count in parentheses.
        guard ["MaxNodes", "MaxProcs"].contains(name),
            let word = SWFLog.words(parts[1].prefix { $0 != UInt8(ascii: "(") }).first
        else { return }
        guard let count = SWFLog.number(word).flatMap(Int.init(exactly:)),
            count == -1 || (1...SWFLog.processorsMax).contains(count)
        else {
            throw StudyError(
                "\(name): \(SWFLog.quoted(word)) is not a count from 1 to \(SWFLog.processorsMax)")
        }
        guard count > 0 else { return }
        if name == "MaxNodes" { nodeCount = count } else { processorCount = count }
    }

    private static func record(_ words: [Bytes]) throws(StudyError) -> Record {
        guard words.count == fieldNames.count else {
            throw StudyError(
                "\(words.count) fields; the Standard Workload Format has \(fieldNames.count), "
                    + "separated by spaces, with -1 for unknown values")
        }
        // Fields are numbered from 1, as in the format's definition.
        func field(_ place: Int, max: Double = numberMax) throws(StudyError) -> Double? {
            let word = words[place - 1]
            guard let value = number(word), value == -1 || (0...max).contains(value) else {
                throw StudyError(
                    "field \(place) (\(fieldNames[place - 1])): \(quoted(word)) is neither -1 nor "
                        + "a number from 0 to \(Int(max))")
            }
            return value == -1 ? nil : value
        }
        func processors(_ place: Int) throws(StudyError) -> Int? {
            try field(place, max: Double(processorsMax)).flatMap {
                $0 > 0 ? Int($0.rounded(.up)) : nil
            }
        }
        let (allocated, requested) = (try processors(5), try processors(8))
        let status = try field(11, max: 5) ?? 1
        return Record(
            submitted: try field(2), runTime: try field(4, max: StudyTrace.secondsMax),
            processors: allocated ?? requested,
            requestedTime: try field(9).flatMap { $0 > 0 ? $0 : nil },
            kibibytesPerProcessor: try field(10), isPartial: (2...4).contains(status),
            isCanceled: status == 5, user: try field(12).map { Int($0) },
            followsAnother: try field(17) ?? 0 > 0)
    }

    // MARK: Text

    /// Splits a file into lines, dropping any byte order mark.
    ///
    /// Lines end with LF or CR LF. In a file that has no LF, they end with CR.
    private static func lines(of bytes: [UInt8]) -> [Bytes] {
        let end: UInt8 = bytes.contains(10) ? 10 : 13
        return bytes.dropFirst(bytes.starts(with: [0xEF, 0xBB, 0xBF]) ? 3 : 0)
            .split(separator: end, omittingEmptySubsequences: false)
    }

    private static func words(_ line: Bytes) -> [Bytes] {
        line.split { $0 == 32 || $0 == 9 || $0 == 13 }
    }

    private static func number(_ word: Bytes) -> Double? {
        let text = String(decoding: word, as: UTF8.self)
        return Int(text).map(Double.init) ?? Double(text)
    }

    private static func quoted(_ word: Bytes) -> String {
        let shown = word.prefix(quoteSizeBytesMax).map { $0 < 32 ? UInt8(ascii: "?") : $0 }
        return "'\(String(decoding: shown, as: UTF8.self))'"
    }
}
