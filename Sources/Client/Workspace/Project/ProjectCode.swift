import Console
import ControlAPI
import Glibc
import OperatingSystem

/// Searches a project's source code for the variables and paths that it reads.
enum ProjectCode {
    private static let endings = [".py", ".sh", ".R", ".jl", ".js", ".smk", ".yaml", "akefile"]
    private static let folders: Set = [
        "R", "conf", "config", "configs", "lib", "rules", "scripts", "src", "utils", "workflow",
    ]
    /// Limits on the directory entries visited and the bytes read.
    private static let entryCountMax = 2_000
    private static let sizeBytesMax = 2 << 20

    /// The strings in the command's scripts that start with `/`, `~/` or `../`.
    static func paths(inScriptsOf command: [String]) -> [String] {
        let scripts = command.filter { endings.contains(where: $0.hasSuffix) }.prefix(4)
        return scripts.flatMap { script in
            let folder = LocalPath(LocalPath(script).destination).parent.path
            // A script in another folder often means a path from there, as Hydra's `../configs`.
            return paths(in: script).filter {
                !$0.hasPrefix("../") || folder == LocalPath(".").resolved
                    || LocalPath($0).type != nil && LocalPath($0, in: folder).type == nil
            }
        }.distinct
    }

    /// The same strings in one script.
    private static func paths(in script: String) -> [String] {
        let lines = (LocalPath(script).content(sizeBytesMax: 128 << 10) ?? []).split(
            separator: UInt8(ascii: "\n"))
        return lines.map { $0.prefix { $0 != UInt8(ascii: "#") } }.map(spellingOutHome).filter {
            $0.contains(UInt8(ascii: "/"))
        }
        .map {
            $0.replacing("HOME\"/".utf8, with: "HOME/".utf8).replacing(
                "${HOME}".utf8, with: "$HOME".utf8)
        }
        .flatMap { $0.split(whereSeparator: " \t\r\"'=(),;<>|&".utf8.contains) }
        .map { String(decoding: $0, as: UTF8.self).replacing("$HOME/", with: "~/") }
        .filter { ["/", "~/", "../"].contains(where: $0.hasPrefix) }
    }

    /// Rewrites Python's `Path.home() / "a" / "b"` and `join(expanduser("~"), "a")` with a tilde.
    private static func spellingOutHome(_ line: ArraySlice<UInt8>) -> ArraySlice<UInt8> {
        guard line.contains(UInt8(ascii: "(")) else { return line }
        var text = String(decoding: line, as: UTF8.self)
        let signs = ["home()", "~", "HOME"]
        guard signs.contains(where: { strstr(text, $0) != nil }) else {
            return line
        }
        text = text.replacing("'", with: "\"").replacing(" / ", with: "/")
        if text.contains("join(") {
            text = text.replacing(", \"", with: "/\"").replacing(",\"", with: "/\"")
        }
        let homes = ["home()", #"expanduser("~")"#, #"environ["HOME"]"#, #"getenv("HOME")"#]
        let spelled = homes.reduce(text) { $0.replacing("\($1)/\"", with: "\"~/") }
        return spelled == text ? line : ArraySlice(spelled.replacing("\"/\"", with: "/").utf8)
    }

    /// The `names` that the project's code mentions.
    static func mentioned(_ names: [String], in project: Project) -> [String] {
        guard !names.isEmpty else { return [] }
        let text = text(of: project)
        return names.filter { strstr(text, $0) != nil }
    }

    /// The text of the project's source and config files, starting with any that are in `named`.
    static func text(of project: Project, and named: [String] = []) -> String {
        let endings = endings + [".yml", ".toml"]
        let first = named.filter { word in
            (endings + [".json", ".ipynb"]).contains(where: word.hasSuffix)
        }.prefix(8)
            .flatMap { LocalPath($0).content(sizeBytesMax: 128 << 10)?.filter { $0 != 0 } ?? [] }
        var (paths, code, place) = (
            [project.folder, project.top].distinct.flatMap { LocalPath($0).entries }, first, 0
        )
        while place < min(paths.count, entryCountMax), code.count < sizeBytesMax {
            let path = LocalPath(paths[place])
            if endings.contains(where: path.path.hasSuffix), path.name != ProjectFile.name {
                code += [0x0A] + (path.content(sizeBytesMax: 128 << 10)?.filter { $0 != 0 } ?? [])
            } else if folders.contains(path.name ?? "") || Files.exists("\(path.path)/__init__.py")
            {
                paths += path.entries
            }
            place += 1
        }
        return String(decoding: code, as: UTF8.self)
    }
}
