import Console
import ControlAPI
import Model
import OperatingSystem

/// A program that exists in this machine's `/usr`, but that a task could not find.
///
/// `/usr` is never sent, because a task without an image uses its node's `/usr`.
struct SystemProgram {
    /// The name or path by which the task invoked the program.
    private let word: String
    /// The program's local path, and that path with symlinks resolved.
    private let path, real: String
    /// The task's variables, as `KEY=VALUE`.
    private let environment: [String]
    private let home: String?

    /// The libraries that must come from the node, and are never copied.
    private static let baseLibraries: Set = [
        "libc", "libdl", "libm", "libmvec", "libpthread", "libresolv", "librt", "libutil",
    ]
    /// The hint to copy a program is given only if it needs at most this many shared libraries
    /// besides `baseLibraries`.
    private static let librariesMax = 8

    /// Finds the last system program that a task's output reports as missing; `shell` is the local
    /// environment.
    init?(missedIn output: String, by spec: SpecView, shell: [String: String]) {
        guard spec.image == nil, spec.rootfs == nil else { return nil }
        let folders = (shell["PATH"] ?? "").fields(separatedBy: ":").filter(\.isAbsolutePath)
        let layout = SoftwareLayout(project: nil)
        for line in output.split(whereSeparator: \.isNewline).reversed() {
            guard let word = Self.missedWord(in: line, of: output),
                word.isAbsolutePath || !word.contains("/"),
                let path = LocalCommand.find(word, in: "/", searchPath: folders),
                let real = LocalPath(path).resolved, layout.isSystem(path), layout.isSystem(real)
            else { continue }
            (self.word, self.path, self.real) = (word, path, real)
            (environment, home) = (spec.environment ?? [], shell["HOME"])
            return
        }
        return nil
    }

    /// Advice on providing the program; blocks the thread.
    func advice(node: String?, typed: TypedCommand?) -> [String] {
        let (shown, folder) = (Shell.quoted(path), LocalPath(path).parent.path)
        let searchPath = value(of: "PATH") ?? Programs.usualPath
        guard
            LocalCommand.find(word, in: "/", searchPath: searchPath.fields(separatedBy: ":")) != nil
        else {
            let option = "--env \(Shell.quoted("PATH=\(searchPath):\(folder)"))"
            return [
                "this machine has \(shown), but the task's PATH lacks that folder; if the nodes have it too, add: \(option)",
                typed?.example(adding: [option]),
            ].compactMap { $0 }
        }
        let command = debianPackage.map {
            "; on Debian or Ubuntu, run there: sudo apt-get install \($0)"
        }
        var lines = [
            "this machine has \(shown), but \(node.map { "node \($0)" } ?? "the task's node") does not, and tasks use their node's /usr",
            "install it on the nodes, or use an --image that has it\(command ?? "")",
        ]
        if let (copy, options) = copying {
            lines.append(
                "if it needs no other files, you can send a copy with \(options); to make that, run: \(copy)"
            )
            lines += [typed?.example(adding: [options])].compactMap { $0 }
        }
        return lines
    }

    /// The program name in a "not found" error of a node, a shell, `env`, `make` or Python.
    private static func missedWord(in line: Substring, of output: String) -> String? {
        let parts = line.split(separator: ": ").map {
            String($0.filter { !"'‘’".contains($0) })
        }
        if let index = parts.dropFirst().firstIndex(where: { $0.hasPrefix("command not found") }) {
            return parts[index - 1]
        }
        guard parts.count >= 3 else { return nil }
        if parts[0] == "FileNotFoundError" {
            return output.contains("in _execute_child") ? parts[2] : nil
        }
        // A shell's error includes a line number.
        let isOfShell =
            parts.last == "not found" && parts.dropLast(2).contains { $0.last?.isNumber == true }
        let isOfStarter =
            parts.last == "No such file or directory"
            && ["env", "/usr/bin/env", "make"].contains(parts[0].prefix { $0 != "[" })
        return isOfShell || isOfStarter ? parts[parts.count - 2] : nil
    }

    private func value(of name: String) -> String? {
        environment.compactMap(\.keyAndValue).last { $0.key == name }?.value
    }

    private var debianPackage: String? {
        // A package may list a file of /usr/bin under /bin.
        let paths = [path, real].flatMap { [$0, String($0.trimmingPrefix("/usr"))] }
        let run = try? ProgramResult(
            running: ["/usr/bin/dpkg-query", "--search"] + paths, environment: [:])
        // Lines read "jq: /usr/bin/jq"; skip dpkg diversions, with spaces before the colon.
        return String(decoding: run?.output ?? [], as: UTF8.self).split(separator: "\n")
            .map { String($0.prefix { $0 != ":" }) }.first { !$0.contains(" ") }
    }

    /// A command that copies the program and its libraries to a folder, and the options that send
    /// that folder with a task.
    private var copying: (command: String, options: String)? {
        guard let home, home.isAbsolutePath, !word.isAbsolutePath,
            !UploadPlan.interpreters.contains(String(word.prefix(while: \.isLetter)))
        else { return nil }
        let libraries = SharedLibraries.of([real], variables: [:]).filter {
            !Self.baseLibraries.contains(String((LocalPath($0).name ?? "").prefix { $0 != "." }))
        }
        guard libraries.count <= Self.librariesMax else { return nil }
        let folder = "\(home)/.local/opt/\(word)"
        let libraryPath = ([folder] + [value(of: "LD_LIBRARY_PATH")].compactMap { $0 })
            .joined(separator: ":")
        let setting = libraries.isEmpty ? [] : ["--env", "LD_LIBRARY_PATH=\(libraryPath)"]
        return (
            Shell.line(["install", "-D", "-t", folder, path] + libraries),
            (["--with", folder] + setting).map(Shell.quoted).joined(separator: " ")
        )
    }
}
