/// Environment defaults for a task with a part of a GPU.
///
/// JAX and TensorFlow would otherwise take most of the card at once.
enum GPUPartDefaults {
    /// Each setting, and the variables with which a task makes its own choice.
    private static let frameworks: KeyValuePairs<String, [String]> = [
        "XLA_PYTHON_CLIENT_PREALLOCATE=false": [
            "XLA_PYTHON_CLIENT_PREALLOCATE", "XLA_PYTHON_CLIENT_MEM_FRACTION",
            "XLA_CLIENT_MEM_FRACTION",
        ],
        "TF_FORCE_GPU_ALLOW_GROWTH=true": ["TF_FORCE_GPU_ALLOW_GROWTH"],
    ]

    /// The settings to add to the `environment` of a task with a part of this many MiB.
    static func settings(for part: UInt32, beside environment: [String]) -> [String] {
        guard part > 0 else { return [] }
        let own = Set(environment.map { String($0.prefix { $0 != "=" }) })
        let size =
            own.contains("MAGPIE_GPU_MEMORY") ? [] : ["MAGPIE_GPU_MEMORY=\(UInt64(part) << 20)"]
        return frameworks.filter { own.isDisjoint(with: $0.value) }.map(\.key) + size
    }
}
