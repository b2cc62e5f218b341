/// This machine's platform, in OCI terms.
enum Platform {
    #if arch(arm64)
        static let architecture = "arm64"
        private static let kernelName = "aarch64"
        private static let baselines = ["", "v8", "8", "v8.0"]
    #else
        static let architecture = "amd64"
        private static let kernelName = "x86_64"
        private static let baselines = ["", "v1"]
    #endif

    static let current = "linux/\(architecture)"

    /// The CPU variants above the baseline that this machine supports, lowest first.
    static let variants = variants(in: Files.text("/proc/cpuinfo") ?? "")

    /// Whether an image's architecture is this machine's.
    static func runs(architecture name: String) -> Bool {
        name == architecture || name == kernelName
    }

    /// How well `OS/ARCHITECTURE[/VARIANT]` fits: 0 is best, `nil` if it cannot run here.
    ///
    /// The baseline variant ranks best, as with docker, since the image must also run on nodes with
    /// other processors.
    static func rank(of platform: String, variants: [String]) -> Int? {
        let parts = platform.split(separator: "/", omittingEmptySubsequences: false)
        guard parts.count >= 2, parts[0] == "linux", runs(architecture: String(parts[1])) else {
            return nil
        }
        let variant = parts.dropFirst(2).joined(separator: "/")
        return baselines.contains(variant) ? 0 : variants.firstIndex(of: variant).map { $0 + 1 }
    }

    /// Reads the levels of x86-64 from the flags in `/proc/cpuinfo`.
    ///
    /// Source: System V x86-64 psABI, "Micro-Architecture Levels".
    static func variants(in processors: String) -> [String] {
        let line = processors.split(separator: "\n").first { $0.hasPrefix("flags") } ?? ""
        let flags = Set(line.split(separator: " "))
        let levels = [
            ("v2", "cx16 lahf_lm popcnt sse4_1 sse4_2 ssse3"),
            ("v3", "avx avx2 bmi1 bmi2 f16c fma abm movbe xsave"),
            ("v4", "avx512f avx512bw avx512cd avx512dq avx512vl"),
        ]
        return levels.prefix { flags.isSuperset(of: $0.1.split(separator: " ")) }.map(\.0)
    }
}
