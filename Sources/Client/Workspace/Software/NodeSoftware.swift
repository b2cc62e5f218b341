import Console
package import ControlAPI
import Model
import OperatingSystem

/// Describes the software and GPUs that a task without an image can use on the nodes.
package enum NodeSoftware {
    /// Path prefixes that every task can see, if its node has them.
    private static let usualStarts = ["/usr/", "/opt/rocm", "/opt/cuda", "/opt/intel/oneapi/"]

    /// Whether the shell's `PATH` or loaded modules may refer to a node's `--software-dir`.
    ///
    /// If not, no node is queried.
    static func mayBeUsed(by shell: [String: String]) -> Bool {
        shell["LOADEDMODULES"]?.isEmpty == false
            || (shell["PATH"] ?? "").fields(separatedBy: ":").contains { entry in
                entry.isAbsolutePath
                    && !(SoftwareLayout.systemFolders + ["/snap", shell["HOME"] ?? "/home"])
                        .contains(where: entry.lies)
            }
    }

    /// The values of `--software-dir`.
    package static func folders(of nodes: [NodeView]) -> [String] {
        SoftwareLabel.paths(in: nodes.flatMap(\.labels)).distinct
    }

    /// The shell's `PATH` without folders that nodes lack; `nil` if the default `PATH` suffices.
    package static func searchPath(of shell: [String: String], in folders: [String]) -> String? {
        let usual = Programs.usualPath.fields(separatedBy: ":")
        let kept = (shell["PATH"] ?? "").fields(separatedBy: ":").filter {
            !$0.hasSuffix("/games")
                && (usualStarts.contains(where: $0.hasPrefix) || folders.contains(where: $0.lies))
        }
        return kept.allSatisfy(usual.contains)
            ? nil : (kept + usual).distinct.joined(separator: ":")
    }

    /// Whether a task sends a GPU build of PyTorch but requests no GPU.
    static func mayMissGPU(_ spec: SpecView, _ software: SoftwarePlan?) -> Bool {
        guard spec.gpus == nil, spec.gpuMemory == nil,
            spec.resources?.contains(where: { $0.hasPrefix("gpu") }) != true
        else { return false }
        return (software?.siteFolders ?? []).contains { site in
            ["cuda", "hip"].contains { Files.exists("\(site)/torch/lib/libtorch_\($0).so") }
        }
    }
}
