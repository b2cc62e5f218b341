/// Checks a program's first bytes to see whether the kernel could run it.
///
/// Without this check, the runtime would fail only at `exec`, and the error would appear only in
/// the task's output.
struct ProgramFile {
    let tree: RootTree

    /// How much of a file is read; enough for a `#!` line, which has at most 256 bytes.
    private static let headSizeBytes = 4_096
    private static let lineSizeBytes = 256
    private static let interpretersMax = 5

    /// Why a program cannot run; `nil` if no problem is found.
    func problem(of path: String) -> String? {
        var program = path
        for _ in 0..<ProgramFile.interpretersMax {
            guard let head = tree.read(program, limit: ProgramFile.headSizeBytes) else {
                return nil
            }
            if head.starts(with: [0x7F, 0x45, 0x4C, 0x46]) {
                return Self.kernelKnowsMore
                    ? nil : ElfHead(bytes: head).problem(of: program, in: tree)
            }
            guard head.starts(with: Array("#!".utf8)) else {
                let advice = head.contains(0) ? "" : "; a script needs a first line like #!/bin/sh"
                return Self.kernelKnowsMore
                    ? nil
                    : "\(program): not an executable for this machine (exec format error)\(advice)"
            }
            let line = head.prefix(ProgramFile.lineSizeBytes).dropFirst(2).prefix {
                $0 != UInt8(ascii: "\n")
            }
            // The kernel splits a `#!` line only at spaces and tabs, not at a carriage return.
            let words = line.split { $0 == 0x20 || $0 == 0x09 }
            guard let word = words.first else {
                return "\(program): no interpreter after #! (exec format error)"
            }
            // Reject a carriage return after the interpreter's name, including in `#!/usr/bin/env
            // NAME`. A carriage return after an option may be harmless.
            let isEnv = words.count == 2 && word.suffix(4).elementsEqual("/env".utf8)
            let name = isEnv && words[1].first != UInt8(ascii: "-") ? words[1] : word
            guard name.last != UInt8(ascii: "\r") else {
                return "\(program): has Windows (CRLF) line endings; convert it with dos2unix"
            }
            let interpreter = String(decoding: word, as: UTF8.self)
            guard let entry = tree.entry(interpreter) else {
                return "\(program): its interpreter \(interpreter) is not in the container"
            }
            guard entry.isFile, entry.mode & 0o111 != 0 else {
                return "\(program): its interpreter \(interpreter) is not executable"
            }
            program = interpreter
        }
        return "\(path): too many levels of #! interpreters; check them for a loop"
    }

    /// Whether `binfmt_misc` registers other executable formats.
    private static var kernelKnowsMore: Bool {
        !Files.names(in: "/proc/sys/fs/binfmt_misc").filter {
            !["register", "status"].contains($0)
        }
        .isEmpty
    }
}

/// The first bytes of an ELF executable.
struct ElfHead {
    let bytes: [UInt8]

    /// Why the program cannot run; `nil` if no problem is found.
    func problem(of program: String, in tree: RootTree) -> String? {
        guard let machine = number(at: 18, size: 2) else { return nil }
        guard Self.machines.contains(machine) else {
            return "\(program): built for another CPU architecture (exec format error)"
        }
        guard let loader, tree.entry(loader) == nil else { return nil }
        return "\(program): its dynamic loader \(loader) is not in the container"
    }

    /// The path of the dynamic loader (ELF interpreter), if the program is dynamically linked.
    private var loader: String? {
        // Only little-endian files are parsed; others are left to the runtime.
        guard bytes.count > 64, bytes[5] == 1 else { return nil }
        // Field offsets depend on the word size. Source: elf(5).
        let word = bytes[4] == 2 ? 8 : 4
        guard let begin = number(at: 24 + word, size: word),
            let size = number(at: 30 + 3 * word, size: 2),
            let count = number(at: 32 + 3 * word, size: 2), size >= 7 * word, begin < bytes.count
        else { return nil }
        for index in 0..<min(count, 64) {
            let header = Int(begin) + Int(index * size)
            guard let kind = number(at: header, size: 4) else { return nil }
            guard kind == Self.loaderHeader else { continue }
            guard let offset = number(at: header + word, size: word),
                let length = number(at: header + 4 * word, size: word), offset < bytes.count,
                length < bytes.count, Int(offset + length) <= bytes.count
            else { return nil }
            let name = bytes[Int(offset)..<Int(offset + length)].prefix { $0 != 0 }
            return String(decoding: name, as: UTF8.self)
        }
        return nil
    }

    private func number(at offset: Int, size: Int) -> UInt64? {
        guard offset >= 0, offset + size <= bytes.count else { return nil }
        return bytes[offset..<offset + size].reversed().reduce(0) { $0 << 8 | UInt64($1) }
    }

    /// The program header type `PT_INTERP`.
    private static let loaderHeader: UInt64 = 3

    #if arch(arm64)
        private static let machines: Set<UInt64> = [183, 40]
    #else
        private static let machines: Set<UInt64> = [62, 3]
    #endif
}
