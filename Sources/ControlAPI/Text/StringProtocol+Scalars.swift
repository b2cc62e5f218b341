/// Splits text at Unicode scalars.
///
/// `String` splits at grapheme clusters, so it misses a separator followed by a combining mark.
extension StringProtocol {
    /// The parts between separators, the empty ones too.
    package func fields(separatedBy separator: Unicode.Scalar) -> [String] {
        unicodeScalars.split(separator: separator, omittingEmptySubsequences: false)
            .map { String(String.UnicodeScalarView($0)) }
    }

    /// The parts before and after the first `=`; `nil` without one.
    package var keyAndValue: (key: String, value: String)? {
        let parts = unicodeScalars.split(
            separator: "=", maxSplits: 1, omittingEmptySubsequences: false
        ).map { String(String.UnicodeScalarView($0)) }
        return parts.count == 2 ? (parts[0], parts[1]) : nil
    }

    /// Whether the text is `KEY=VALUE` with a nonempty key.
    package var isAssignment: Bool { unicodeScalars.dropFirst().contains("=") }

    /// Whether the text starts with `/`.
    package var isAbsolutePath: Bool { unicodeScalars.first == "/" }

    /// Whether this path is `folder` or below it; both must be normalised.
    package func lies(in folder: String) -> Bool {
        guard utf8.starts(with: folder.utf8) else { return false }
        let next = utf8.dropFirst(folder.utf8.count).first
        return next == nil || next == UInt8(ascii: "/") || folder == "/"
    }
}

extension Collection {
    /// `nil` in place of an empty list or text.
    package var nonEmpty: Self? { isEmpty ? nil : self }

    /// Joins the items and counts the rest of `total`, as in `a, b and 3 more`.
    package func listed(of total: Int) -> String where Element == String {
        joined(separator: ", ") + (total > count ? " and \(total - count) more" : "")
    }
}

extension [String] {
    /// The elements without duplicates, in order.
    package var distinct: [String] {
        var seen: Set<String> = []
        return filter { seen.insert($0).inserted }
    }
}
