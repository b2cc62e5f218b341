package import Model

/// The host names of an attempt's ranks; every node derives the same ones from the roster.
package struct RankHosts: Sendable {
    /// Where the ranks run.
    package let roster: Roster
    /// Each node's short name; `rank0`, `rank1`, … if any name is unusable or duplicated.
    package let names: [String]

    /// The longest label of a host name.
    private static let nameSizeBytesMax = 63

    init(_ roster: Roster) {
        self.roster = roster
        let short = roster.entries.map { String($0.name.prefix { $0 != "." }) }
        let areUsable =
            short.allSatisfy(Self.isUsable)
            && Set(short.map { $0.lowercased() }).count == short.count
        names = areUsable ? short : short.indices.map { "rank\($0)" }
    }

    var addresses: [String] { roster.entries.map(\.address.host) }

    /// The rank whose host name or number is `host`, or the only rank with that address.
    package func rank(named host: String) -> Int? {
        if let number = Int(host) { return names.indices.contains(number) ? number : nil }
        if let rank = names.firstIndex(where: { $0.lowercased() == host.lowercased() }) {
            return rank
        }
        let addresses = addresses
        return addresses.count { $0 == host } == 1 ? addresses.firstIndex(of: host) : nil
    }

    /// Rewrites a node's `/etc/hosts` so that the ranks' names map only to their real addresses.
    ///
    /// Debian maps a machine's own name to 127.0.1.1, which Gloo would send to the other ranks.
    func hostsFile(from own: [UInt8]) -> [UInt8] {
        let taken = Set(names.map { $0.lowercased() })
        let lines = String(decoding: own, as: UTF8.self).split(whereSeparator: \.isNewline)
        let kept = lines.map { line in
            line.prefix { $0 != "#" }.split(whereSeparator: \.isWhitespace).map(String.init)
                .filter { !taken.contains($0.lowercased()) }
        }
        let all = zip(addresses, names).map { [$0, $1] } + kept.filter { $0.count > 1 }
        return Array(all.map { $0.joined(separator: "\t") + "\n" }.joined().utf8)
    }

    /// Whether a name is a usable host name; a leading digit would look like a rank or address.
    private static func isUsable(_ name: String) -> Bool {
        name.first?.isLetter == true && name.utf8.count <= nameSizeBytesMax
            && name.lowercased() != "localhost"
            && name.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "-") }
    }
}
