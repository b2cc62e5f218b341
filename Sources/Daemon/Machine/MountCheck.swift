import Model
import OperatingSystem

/// Finds missing mounts that would make tasks see a node's folders as empty.
struct MountCheck {
    /// The shared and software folders, and the directories in which volumes are allowed.
    private let shared, allowed: [String]
    /// The mount points that shared folders have been seen on.
    private var seen: Set<[String]> = []

    init(shared: [String], allowed: [String]) { (self.shared, self.allowed) = (shared, allowed) }

    /// Finds missing mounts from the mount tables alone, with no network I/O.
    mutating func faults(
        table: @autoclosure () -> MountTable = MountTable(),
        configured: @autoclosure () -> [String] = configured()
    ) -> [MachineFault] {
        guard !shared.isEmpty || !allowed.isEmpty else { return [] }
        let (table, configured) = (table(), configured().map(Files.components))
        var missing: Set<String> = []
        for folder in Set(shared + allowed) {
            let real = Self.resolved(folder, table)
            if shared.contains(folder) {
                seen.formUnion(table.mounts(above: Files.path(real)).map(\.point))
            }
            for point in configured + seen
            where real.starts(with: point) || shared.contains(folder) && point.starts(with: real) {
                // Skip autofs mounts: they are remounted on use.
                guard !point.isEmpty,
                    !table.mounts(above: Files.path(point)).contains(where: {
                        $0.point == point || $0.type == "autofs"
                    }),
                    Self.resolved(Files.path(point), table) == point
                else { continue }
                // Also report the unresolved path, which tasks use.
                missing.formUnion(
                    [Files.path(point)] + (real == Files.components(folder) ? [] : [folder]))
            }
        }
        return missing.sorted().map { MachineFault(.unmounted, $0) }
    }

    /// The mount points that fstab, autofs and enabled mount units set up at boot.
    static func configured(in etc: String = "/etc") -> [String] {
        func rows(_ file: String) -> [[Substring]] {
            (Files.text("\(etc)/\(file)") ?? "").split(whereSeparator: \.isNewline).map {
                $0.split(whereSeparator: \.isWhitespace)
            }.filter { $0.first?.first != "#" }
        }
        func files(_ folder: String, _ ending: String) -> [String] {
            Files.names(in: "\(etc)/\(folder)").filter { $0.hasSuffix(ending) }.map {
                "\(folder)/\($0)"
            }
        }
        let listed = rows("fstab").filter {
            $0.count > 2 && $0.dropFirst(3).first?.split(separator: ",").contains("noauto") != true
        }
        let maps = (["auto.master"] + files("auto.master.d", ".autofs")).flatMap(rows).compactMap(
            \.first)
        let units = ["multi-user", "remote-fs"].flatMap {
            files("systemd/system/\($0).target.wants", "mount")
        }.flatMap(rows).joined()
            .filter { $0.hasPrefix("Where=") }.map { $0.dropFirst("Where=".count) }
        return (listed.map { $0[1] } + maps + units).filter { $0.first == "/" }.map {
            MountTable.unescaped(ArraySlice($0.utf8))
        }
    }

    /// Resolves only symlinks that are on the root file system.
    private static func resolved(_ path: String, _ table: MountTable) -> [String] {
        Files.components(path).reduce([]) { way, name in
            let next = Files.path(way + [name])
            let target =
                table.mounts(above: next).allSatisfy(\.point.isEmpty) ? Files.linkTarget(next) : nil
            return target.map { Files.components(ofLink: $0, in: way) } ?? way + [name]
        }
    }
}
