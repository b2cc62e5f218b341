/// A Linux distribution's own Python, whose version varies with the OS release.
package struct SystemPython {
    private let version: Substring

    /// Returns `nil` unless the path is a system Python's interpreter or library.
    package init?(path: String) {
        let starts = ["/usr/bin/python", "/usr/lib/python", "/usr/lib64/python"]
        guard let start = starts.first(where: { path.hasPrefix($0 + "3.") }) else { return nil }
        version = path.dropFirst(start.count).prefix { $0.isNumber || $0 == "." }
    }

    /// Advice to switch to a virtual environment that brings its own Python instead of using the
    /// system's.
    package var remedy: String {
        "use an environment that brings its own Python (with uv: uv venv --managed-python -p \(version) "
            + ".venv-uv && uv pip freeze | uv pip install -p .venv-uv -r - && . .venv-uv/bin/activate)"
    }
}
