import ControlAPI

/// Handles Jupyter servers, which refuse to run as root, the default user of a task.
enum JupyterServer {
    /// The flag that lets a server start as root.
    static let flag = "--allow-root"

    private static let servers = ["lab", "notebook", "server"]

    /// Whether a task starts a Jupyter server as root without `--allow-root`.
    static func needsFlag(_ spec: SpecView) -> Bool {
        // Skip tasks with an image, whose user may not be root.
        guard spec.image == nil, spec.container.user == nil,
            !spec.command.contains(where: { $0.contains("allow-root") || $0.contains("allow_root") }
            )
        else { return false }
        let words = spec.command.dropFirst(spec.command.starts(with: ["uv", "run"]) ? 2 : 0)
        let program = words.first?.split(separator: "/").last ?? ""
        return servers.contains {
            program == "jupyter-\($0)" || program == "jupyter" && words.dropFirst().first == $0
        }
    }
}
