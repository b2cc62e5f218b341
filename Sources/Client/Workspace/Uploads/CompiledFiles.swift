import Console
import ControlAPI
import Model

/// Files that are built for one architecture, and what a user is told when they meet another.
struct CompiledFiles {
    private let architecture: Architecture
    private var files = NamedFiles()

    /// Such as `main.o, run are built for aarch64`; `nil` if there are no files.
    var fact: String? {
        files.text.map { "\($0) \(files.count == 1 ? "is" : "are") built for \(architecture)" }
    }

    /// The line for results that do not run on this machine.
    var warningAtHome: String? {
        fact.map {
            "\($0), and this machine is \(Architecture.current); to use such a file here, build it "
                + "again, as with make -B"
        }
    }

    init(_ paths: [String] = [], for architecture: Architecture) {
        self.architecture = architecture
        for path in paths { add(path) }
    }

    mutating func add(_ path: String) { files.add(Shell.quoted(path)) }

    /// The line for a task that gets these files; `place` is such as `runs on aarch64`.
    func warning(onTaskThat place: String) -> String? {
        fact.map {
            "\($0), and the task \(place); if it uses such a file, build that again in the task, "
                + "as with make -B, or keep a build folder for each architecture"
        }
    }
}

extension Architecture {
    var other: Architecture { self == .amd64 ? .arm64 : .amd64 }
}

extension TaskView {
    /// The architecture of the task's nodes, if it is known and is not this machine's.
    var foreignArchitecture: Architecture? {
        arch.flatMap { Architecture($0) }.flatMap { $0 == .current ? nil : $0 }
    }
}
