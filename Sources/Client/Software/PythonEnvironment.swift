import ControlAPI
import FileTrees
import Glibc

/// A virtual environment or a conda environment on this machine.
struct PythonEnvironment: Sendable {
    enum Kind { case virtual, conda }

    /// Its absolute path as it was found, which may lead through links.
    let path: String
    /// Its absolute path without links.
    let realPath: String
    let kind: Kind

    /// The variables that name an active environment.
    private static let activeVariables = ["VIRTUAL_ENV", "CONDA_PREFIX"]

    /// The environment at an absolute path; `nil` if there is none.
    init?(at path: String) {
        if LocalPath("\(path)/pyvenv.cfg").type == S_IFREG {
            kind = .virtual
        } else if LocalPath("\(path)/conda-meta").type == S_IFDIR {
            kind = .conda
        } else {
            return nil
        }
        guard path.isAbsolutePath, let real = LocalPath(path).resolved else { return nil }
        (self.path, realPath) = (path, real)
    }

    /// The environment whose `bin` has a program, or the target of the link with that name.
    init?(holding program: String) {
        let folders = [program, LocalPath(program).resolved].compactMap { path in
            path.map { LocalPath($0).parent }.flatMap { $0.name == "bin" ? $0.parent.path : nil }
        }
        guard let found = folders.lazy.compactMap(Self.init(at:)).first else { return nil }
        self = found
    }

    /// The active environment; of two, the one that was activated last.
    init?(activeIn variables: [String: String]) {
        let searchPath = variables["PATH"]?.fields(separatedBy: ":") ?? []
        func rank(_ environment: Self) -> Int {
            searchPath.firstIndex(of: "\(environment.path)/bin") ?? .max
        }
        let active = Self.activeVariables.compactMap { variables[$0].flatMap(Self.init(at:)) }
        guard let found = active.min(by: { rank($0) < rank($1) }) else { return nil }
        self = found
    }

    /// Whether it is a whole conda installation, which many shells activate unasked.
    var isCondaRoot: Bool { kind == .conda && LocalPath("\(realPath)/condabin").type == S_IFDIR }

    /// Its Python 3; `nil` if it has none that works.
    var interpreter: String? {
        let program = "\(realPath)/bin/python3"
        return LocalPath(program).type == S_IFREG ? program : nil
    }

    /// The paths by which a virtual environment reaches the interpreter that it was made from.
    ///
    /// - Throws: `InvalidInput` if that is gone.
    func baseInterpreters() throws(InvalidInput) -> [String] {
        guard kind == .virtual else { return [] }
        var settings: [String: String] = [:]
        for line in LocalPath("\(realPath)/pyvenv.cfg").lines {
            guard let (key, value) = line.keyAndValue else { continue }
            settings[key.filter { $0 != " " }] = String(value.drop { $0 == " " })
        }
        let version = (settings["version"] ?? settings["version_info"] ?? "")
            .fields(separatedBy: ".").prefix(2).joined(separator: ".")
        // `venv --copies` leaves no link, but Python still finds its library by `home`.
        let inHome = ["python\(version)", "python3", "python"].lazy
            .compactMap { name in settings["home"].map { "\($0)/\(name)" } }
            .first { $0.isAbsolutePath && LocalPath($0).type == S_IFREG }
        let own = "\(realPath)/bin/python"
        let isLinked = LocalPath(own).resolved?.lies(in: realPath) == false
        guard LocalPath(own).type == S_IFREG, isLinked || inHome != nil else {
            throw InvalidInput(
                "the Python from which \(path) was made is gone; create the environment again")
        }
        return (isLinked ? [own] : []) + (inHome.map { [$0] } ?? [])
    }

    /// The files that put editable installs on Python's path.
    var importHooks: [String] {
        installedEntries.filter {
            $0.hasSuffix(".pth") || $0.hasSuffix("_finder.py") && $0.contains("/__editable__")
        }
    }

    /// The folders of editable installs, and others that are on Python's path, as it names them.
    var sourceFolders: [String] {
        installedEntries.flatMap { entry -> [String] in
            if entry.hasSuffix(".pth") { return LocalPath(entry).lines }
            guard entry.hasSuffix(".dist-info") else { return [] }
            return InstallRecords.editableSource(in: entry).map { [$0] } ?? []
        }.filter { $0.isAbsolutePath && LocalPath($0).type == S_IFDIR }
    }

    /// The paths directly in `site-packages`.
    private var installedEntries: [String] {
        let versions = LocalPath("\(realPath)/lib").entries.filter {
            // conda links `python3.1` to `python3.12`.
            ($0.contains("/lib/python") || $0.contains("/lib/pypy")) && LocalPath($0).resolved == $0
        }
        return versions.flatMap { LocalPath("\($0)/site-packages").entries }
    }
}
