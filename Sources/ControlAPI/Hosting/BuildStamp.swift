import Model

/// Identifies a portable build by its `BUILD` file: `VERSION COMMIT_TIME CONTENT_HASH`.
package struct BuildStamp: Codable, Hashable, Sendable, CustomStringConvertible {
    private let version: String
    private let time: UInt64
    private let hash: String

    /// The version of this program.
    package static let ownVersion = BuildStamp(version: SoftwareVersion.text)

    /// How many hash characters a build's name shows.
    private static let hashSizeShown = 12

    /// Creates a stamp without time or hash, which sorts before all other builds of `version`.
    package init(version: String) { (self.version, time, hash) = (version, 0, "") }

    /// Parses a `BUILD` line, or a bare version.
    package init?(line: String) {
        let words = line.split(whereSeparator: \.isWhitespace).map(String.init)
        guard words.joined().allSatisfy({ $0.isASCII && ($0.isHexDigit || $0 == ".") }),
            words.first?.first?.isNumber == true,
            let time = words.count == 1 ? 0 : words.count == 3 ? UInt64(words[1]) : nil
        else { return nil }
        (version, self.time, hash) = (words[0], time, words.count == 3 ? words[2] : "")
    }

    /// The version, commit time and content hash, as the line in a build's `BUILD` file.
    package var line: String { hash.isEmpty ? version : "\(version) \(time) \(hash)" }

    /// The build's name, also used for its folder on a host.
    package var description: String {
        hash.isEmpty ? version : "\(version)-\(hash.prefix(Self.hashSizeShown))"
    }

    /// Compares versions, then commit times; builds of one commit are equally old.
    package func isOlder(than other: BuildStamp) -> Bool {
        order.lexicographicallyPrecedes(other.order)
    }

    /// Whether both builds are of one version and commit, as those for two architectures must be.
    package func isAsOld(as other: BuildStamp) -> Bool { order == other.order }

    /// How many releases this build comes before `other`; negative if it comes after it.
    ///
    /// The first release of a major version follows whichever release ended the one before.
    package func releases(before other: BuildStamp) -> Int {
        guard release <= other.release else { return -other.releases(before: self) }
        let (own, later) = (release, other.release)
        guard own.major != later.major else { return later.minor - own.minor }
        return later.major - own.major + later.minor
    }

    /// Whether programs of both builds work together: they differ by one release at most.
    package func works(with other: BuildStamp) -> Bool { abs(releases(before: other)) <= 1 }

    private var release: (major: Int, minor: Int) {
        let numbers = version.split(separator: ".").map { Int(UInt16($0) ?? .max) } + [0, 0]
        return (numbers[0], numbers[1])
    }

    private var order: [UInt64] { version.split(separator: ".").map { UInt64($0) ?? 0 } + [time] }
}
