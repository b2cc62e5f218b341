import Glibc

/// The names in a folder, sorted by bytes, in one buffer: a million names take some 25 MB.
struct FolderListing {
    /// Each name, followed by a NUL byte.
    private var text: [UInt8] = []
    private var starts: [UInt32] = []
    private var position = 0

    /// Reads a folder's names, at most `countMax` + 1; `nil` with `errno` on failure.
    init?(_ folder: Descriptor, countMax: Int) {
        let code = folder.forEachEntry { name, _ in
            starts.append(UInt32(text.count))
            text.append(contentsOf: name)
            text.append(0)
            return starts.count <= countMax
        }
        errno = code
        guard code == 0 else { return nil }
        sort()
    }

    var count: Int { starts.count }

    /// The next name, skipping duplicates, which a changing folder can list.
    mutating func next() -> ArraySlice<UInt8>? {
        guard position < starts.count else { return nil }
        let name = name(at: position)
        repeat { position += 1 } while position < starts.count && self.name(at: position) == name
        return name
    }

    private func name(at index: Int) -> ArraySlice<UInt8> {
        let start = Int(starts[index])
        var end = start
        while text[end] != 0 { end += 1 }
        return text[start..<end]
    }

    private mutating func sort() {
        let text = text
        text.withUnsafeBytes { bytes in
            guard let base = bytes.baseAddress?.assumingMemoryBound(to: CChar.self) else { return }
            starts.sort { strcmp(base + Int($0), base + Int($1)) < 0 }
        }
    }
}
