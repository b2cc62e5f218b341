package import Model

/// Why a task needs another architecture than a node has.
package struct ArchitectureMismatch: Hashable, Sendable {
    private enum Cause: Hashable {
        case software(remedy: String)
        case image(ImageName)
        case option, programs, ranks, files
    }

    private let own, wanted: String
    private let cause: Cause
    private let isJob: Bool
    /// The option that asks for the node's architecture.
    private let option: String

    init(_ spec: TaskSpec, own: String, wanted: String) {
        (self.own, self.wanted, isJob) = (own, wanted, spec.isSupervisedJob)
        option = "\(spec.architectureOption) \(own)"
        cause =
            if spec.software?.architecture != nil {
                .software(remedy: spec.remedyForSoftware(on: own))
            } else if let image = spec.rootfs.imageName {
                .image(image)
            } else if spec.askedArchitecture?.architecture != nil {
                .option
            } else if spec.programArchitecture?.architecture?.description == wanted {
                .programs
            } else {
                spec.spansNodes ? .ranks : .files
            }
    }

    /// What is said of the node.
    var reason: String {
        let need =
            switch cause {
            case .software: "the task's software is built for \(wanted)"
            case .image(let name): "the image \(name) is built for \(wanted)"
            case .option: "the task asks for \(wanted) (--arch)"
            case .programs: "the task's files hold programs for \(wanted)"
            case .ranks: "all of the task's nodes must be \(wanted)"
            case .files: "the task stays on \(wanted), since its files may hold programs"
            }
        return "has the architecture \(own), and \(need)"
    }

    /// How to make the task run.
    var remedy: String {
        switch cause {
        case .software(let remedy): "add a node with the architecture \(wanted), or \(remedy)"
        case .option: "add a node with the architecture \(wanted)"
        case .image(let name):
            "submit the task with an image for \(own); from a registry: client image pull --arch \(own) --name NAME \(name)"
        case .programs:
            "to build them on \(own), delete them, as with make clean, and submit the task again; if it uses none of them, add \(option)"
        case .ranks: "if enough nodes are \(own), submit the task with \(option)"
        case .files:
            "if it has only scripts and data, submit the task with \(isJob ? option : "--arch any")"
        }
    }
}

extension TaskSpec {
    /// The option by which the task's submitter asks for an architecture.
    package var architectureOption: String { isSupervisedJob ? "-C" : "--arch" }

    /// How the task could run on nodes for which its installed folders are not built.
    package func remedyForSoftware(on architecture: String) -> String {
        isSupervisedJob
            ? "use the \(architecture) nodes' own software: submit the job with no environment active"
            : "use an --image for \(architecture), or those nodes' own software: add --without-env, and omit any --with"
    }
}
