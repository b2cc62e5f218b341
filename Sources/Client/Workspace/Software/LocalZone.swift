import Foundation

/// Finds the IANA name of the time zone that `date` uses on this machine.
package enum LocalZone {
    /// The zone's name; `nil` if it has none, as with `TZ=CET-1` or a copied `/etc/localtime`.
    package static func name(
        _ environment: [String: String] = ProcessInfo.processInfo.environment,
        configuration: String = "/etc"
    ) -> String? {
        let files = FileManager.default
        let folder = environment["TZDIR"] ?? "/usr/share/zoneinfo"
        let localtime = "\(configuration)/localtime"
        let setting = environment["TZ"].map { String($0.trimmingPrefix(":")) } ?? localtime
        if ["", "UTC", "Etc/UTC"].contains(setting) { return "UTC" }
        var name = setting
        if setting.hasPrefix("/") {
            guard files.fileExists(atPath: setting) else { return "UTC" }
            let link = try? files.destinationOfSymbolicLink(atPath: setting)
            if let path = [setting, link ?? ""].first(where: { $0.contains("/zoneinfo/") }) {
                name = path.components(separatedBy: "/zoneinfo/")[1]
            } else {
                // Fall back on Debian's /etc/timezone, which may be out of date.
                let noted = try? String(
                    contentsOfFile: "\(configuration)/timezone", encoding: .utf8)
                name = noted?.trimmingCharacters(in: .whitespacesAndNewlines) ?? ""
                guard files.contents(atPath: "\(folder)/\(name)") == files.contents(atPath: setting)
                else { return nil }
            }
        }
        name = String(name.trimmingPrefix("posix/").trimmingPrefix("right/"))
        if name == "Etc/UTC" { return "UTC" }
        return files.contents(atPath: "\(folder)/\(name)") == nil ? nil : name
    }
}
