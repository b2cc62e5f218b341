import FileTrees
import Model

/// Streams a file or a program's output, hashing it on the way.
///
/// Not thread-safe. A program that is still running when the stream is released is killed.
final class ByteStream {
    /// The hash of all bytes read from the file or program so far.
    private(set) var hash = BlobHasher()
    /// How many bytes were fetched.
    private(set) var countBytes: UInt64 = 0
    /// The stream's name in error messages.
    let subject: String

    private let descriptor: Descriptor
    /// The error code to throw when the program fails.
    private let failureCode: ImageError.Code
    /// A file that receives a copy of all bytes read.
    private let sink: Descriptor?
    private let deadline: ContinuousClock.Instant
    private let buffer = UnsafeMutableRawBufferPointer.allocate(byteCount: 128 << 10, alignment: 16)
    private var begin = 0
    private var end = 0
    private var program: Child?
    /// The program's standard error, until it ends.
    private var errors: Descriptor?
    private var errorBytes: [UInt8] = []

    /// The most that is kept of a program's errors, in bytes.
    private static let errorsSizeBytesMax = 8 << 10

    /// Reads from an open file.
    init(
        file: Descriptor, subject: String, copyingTo sink: Descriptor? = nil,
        until deadline: ContinuousClock.Instant
    ) {
        failureCode = .failed
        descriptor = file
        self.subject = subject
        self.sink = sink
        self.deadline = deadline
    }

    /// Reads what a program writes; `input` is its standard input.
    init(
        program path: String, _ arguments: [String], input: Descriptor? = nil, subject: String,
        copyingTo sink: Descriptor? = nil, failure: ImageError.Code = .corrupt,
        until deadline: ContinuousClock.Instant
    ) throws(ImageError) {
        failureCode = failure
        self.subject = subject
        self.sink = sink
        self.deadline = deadline
        do throws(SystemError) {
            var tool = Invocation(helper: path, arguments)
            tool.input = input
            descriptor = try tool.pipe(\.output)
            errors = try tool.pipe(\.errors)
            program = try tool.start()
        } catch {
            throw ImageError(error)
        }
    }

    deinit {
        program?.stopGroup()
        buffer.deallocate()
    }

    /// Passes the next 1 to `limit` bytes to `body`.
    ///
    /// - Returns: How many bytes; 0 at the end.
    func next(
        atMost limit: UInt64, _ body: (UnsafeRawBufferPointer) throws(ImageError) -> Void
    ) throws(ImageError) -> Int {
        if begin == end { try fill() }
        let count = min(end - begin, Int(clamping: limit))
        guard count > 0 else { return 0 }
        try body(UnsafeRawBufferPointer(rebasing: buffer[begin..<begin + count]))
        begin += count
        return count
    }

    /// Reads exactly `count` bytes; fewer only at the end.
    func bytes(_ count: Int) throws(ImageError) -> [UInt8] {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(count)
        while bytes.count < count {
            let got = try next(atMost: UInt64(count - bytes.count)) { bytes.append(contentsOf: $0) }
            if got == 0 { break }
        }
        return bytes
    }

    /// Skips `count` bytes; fewer only at the end.
    func skip(_ count: UInt64) throws(ImageError) -> UInt64 {
        var skipped: UInt64 = 0
        while skipped < count {
            let got = try next(atMost: count - skipped) { _ in }
            if got == 0 { break }
            skipped += UInt64(got)
        }
        return skipped
    }

    /// Reads the rest, up to a limit, and checks that the program succeeded.
    ///
    /// - Returns: The digest of everything.
    func finish(sizeBytesMax: UInt64) throws(ImageError) -> ImageDigest {
        while countBytes <= sizeBytesMax, try next(atMost: .max, { _ in }) > 0 {}
        guard countBytes <= sizeBytesMax else {
            throw ImageError(.tooLarge, "\(subject) is larger than \(sizeBytesMax) bytes")
        }
        return hash.digest()
    }

    // MARK: Private

    /// Waits for the program, whose output has ended, and throws if it failed.
    private func reap() throws(ImageError) {
        guard let program = program.take() else { return }
        guard let code = program.wait(until: deadline)?.code else { throw tooSlow }
        if errors?.awaitInput(until: .now) == true { readErrors() }
        guard code == 0 else { throw failure(code, String(decoding: errorBytes, as: UTF8.self)) }
    }

    private var tooSlow: ImageError {
        ImageError(.timedOut, "timed out reading \(subject)")
    }

    private func failure(_ code: Int32, _ text: String) -> ImageError {
        let reason = Programs.lastLine(text)
        let isCut = ["nexpected end", "premature", "truncated"].contains { text.contains($0) }
        if isCut { return ImageError(.truncated, "\(subject) is truncated: \(reason)") }
        return ImageError(failureCode, "could not read \(subject) (exit code \(code)): \(reason)")
    }

    private func fill() throws(ImageError) {
        begin = 0
        end = 0
        try waitForInput()
        guard let count = descriptor.readPart(into: buffer) else { throw .system("read", subject) }
        end = count
        // A failed decompressor must not look like the end of the archive.
        if count == 0 { try reap() }
        countBytes += UInt64(count)
        let fresh = UnsafeRawBufferPointer(rebasing: buffer[..<count])
        hash.update(fresh)
        try sink?.write(fresh, as: "the copy of \(subject)")
    }

    private func waitForInput() throws(ImageError) {
        while true {
            guard .now < deadline else { throw tooSlow }
            guard program != nil else { return }
            let ready = Descriptor.ready(reading: [descriptor, errors], until: deadline)
            if let errors, ready.contains(errors.number) { readErrors() }
            if ready.contains(descriptor.number) { return }
        }
    }

    /// Keeps the beginning of the program's stderr, and drops the rest.
    private func readErrors() {
        guard let part = errors?.read(atMost: 4_096) else { return errors = nil }
        errorBytes += part.prefix(ByteStream.errorsSizeBytesMax - errorBytes.count)
    }
}
