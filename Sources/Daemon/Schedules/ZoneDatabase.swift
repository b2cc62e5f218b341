import Cron
import Foundation
import Model
import Runner

/// The machine's tz database.
///
/// Each lookup reads the zone's file, so an update of tzdata needs no restart. Foundation's
/// `TimeZone` would use the copy that was linked into the program, and the C library knows only one
/// zone for each process.
struct ZoneDatabase: Sendable {
    /// Why a zone cannot be used, and what to do.
    struct Failure: Error, CustomStringConvertible {
        let description: String
    }

    let folder: String

    /// The tz database in `TZDIR`, or else the system's, or else the copy in the portable build.
    static let system = ZoneDatabase(
        folder: ProcessInfo.processInfo.environment["TZDIR"].flatMap { $0.isEmpty ? nil : $0 }
            ?? PortableBuild.hostOrBundled("/usr/share/zoneinfo"))

    /// Database entries that are not IANA zones, or differ between machines.
    private static let excluded: Set<Substring> = ["localtime", "posixrules", "posix", "right"]

    /// Reads the rules of an IANA zone; `UTC` needs no database.
    func rules(named name: String) throws(Failure) -> ZoneRules {
        if name == "UTC" { return .utc }
        guard ZoneDatabase.isWellFormed(name),
            let file = FileHandle(forReadingAtPath: "\(folder)/\(name)"),
            let bytes = try? file.read(upToCount: ZoneRules.fileSizeBytesMax + 1)
        else {
            throw Failure(
                description: "unknown time zone \(String(reflecting: name)); \(advice(for: name))")
        }
        do {
            return try ZoneRules(tzif: Array(bytes))
        } catch {
            throw Failure(description: "cannot use time zone \(name) in \(folder): \(error)")
        }
    }

    /// Validates a zone name; dots are rejected to prevent path traversal.
    private static func isWellFormed(_ name: String) -> Bool {
        let parts = name.split(separator: "/", omittingEmptySubsequences: false)
        return name.utf8.count <= ScheduleSpec.zoneSizeBytesMax && !excluded.contains(parts[0])
            && parts.allSatisfy { $0.first?.isLetter == true }
            && name.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "/_+-".contains($0)) }
    }

    /// Suggests a zone with the same city name, ignoring case and region.
    private func advice(for name: String) -> String {
        func city(_ name: String) -> String? {
            name.split(separator: "/").last?.lowercased().replacing(" ", with: "_")
        }
        let wanted = city(name)
        if wanted == "utc" { return "did you mean UTC?" }
        guard let table = try? String(contentsOfFile: "\(folder)/zone.tab", encoding: .utf8) else {
            return "install the package tzdata on every node (\(folder) is missing or incomplete)"
        }
        let names = table.split(separator: "\n").filter { $0.first != "#" }
            .compactMap { $0.split(separator: "\t").dropFirst(2).first.map(String.init) }
        return names.first { $0 != name && city($0) == wanted }.map { "did you mean \($0)?" }
            ?? "use an IANA name such as Europe/Berlin (`timedatectl list-timezones` shows all)"
    }
}
