/// A pattern for a whole path, in which `**` between slashes stands for any number of names.
struct PathGlob: Sendable {
    /// One glob per path component; `nil` for `**`.
    private var segments: [NameGlob?] = []

    /// Parses a pattern; `nil` if it is malformed.
    init?(_ pattern: ArraySlice<UInt8>, isUnicode: Bool) {
        guard let tokens = GlobParser.tokens(in: pattern, isUnicode: isUnicode) else { return nil }
        guard !tokens.isEmpty else { return }
        let slash = NameGlob.Token.literal(UInt32(UInt8.slash))
        for name in tokens.split(separator: slash, omittingEmptySubsequences: false) {
            let isAnyDepth = name.count >= 2 && name.allSatisfy { $0 == .anyRun }
            segments.append(isAnyDepth ? nil : NameGlob(Array(name), isUnicode: isUnicode))
        }
        // A trailing `**` matches a folder's contents, but not the folder itself.
        if case .some(.none) = segments.last {
            segments.append(NameGlob([.anyRun], isUnicode: isUnicode))
        }
    }

    /// Whether the path matches or, with `orParent`, one of its parents does.
    ///
    /// Backtracks only to the latest `**`, so the time is polynomial.
    func matches(_ names: ArraySlice<ArraySlice<UInt8>>, orParent: Bool = false) -> Bool {
        var (segment, position) = (0, names.startIndex)
        var retry: (segment: Int, position: Int)?
        while position < names.endIndex {
            if segment == segments.count, orParent { return true }
            if segment < segments.count, segments[segment] == nil {
                segment += 1
                retry = (segment, position)
            } else if segment < segments.count, segments[segment]?.matches(names[position]) == true
            {
                segment += 1
                position += 1
            } else if let last = retry {
                (segment, position) = (last.segment, last.position + 1)
                retry = (segment, position)
            } else {
                return false
            }
        }
        return segment == segments.count
    }

    /// Whether something below this folder could match.
    func mayMatch(below names: [ArraySlice<UInt8>]) -> Bool {
        for (segment, name) in zip(segments, names) {
            guard let segment else { return true }
            guard segment.matches(name) else { return false }
        }
        return segments.count > names.count
    }
}
