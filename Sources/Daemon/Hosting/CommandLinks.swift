import Foundation
import Runner

/// Puts `client`, `magpie` and `daemon` on a host's PATH; `client cluster down` removes the links.
struct CommandLinks {
    let layout: HostLayout

    /// Creates the links without shadowing other programs; returns a note per name skipped.
    func make() -> [String] {
        let local = URL(filePath: layout.programs).deletingLastPathComponent()
            .deletingLastPathComponent()
        let folder = layout.isRoot ? "/usr/local/bin" : "\(local.path)/bin"
        try? Files.makeDirectory(folder, mode: 0o755)
        return ["client", "magpie", "daemon"].compactMap { name in
            let program = name == "magpie" ? "client" : name
            let (link, target) = ("\(folder)/\(name)", "\(layout.programs)/current/\(program)")
            let system = "/usr/bin/\(name)"
            let isTaken = Files.exists(system) && !Files.realPath(system).contains("/magpie/")
            if !isTaken { symlink(target, link) }
            return Files.realPath(link) == Files.realPath(target)
                ? nil : "'\(name)' is not linked into \(folder); on this host, run \(target)"
        }
    }
}
