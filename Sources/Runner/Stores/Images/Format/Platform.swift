import Model

/// The platforms that an image may have, in OCI terms.
struct Platform {
    /// The acceptable architectures, best first; never empty.
    private let architectures: [Architecture]
    /// The CPU variants above the baseline that this machine supports, lowest first.
    private let variants: [String]

    /// This machine's architecture.
    static let architecture = Architecture.current.imageName
    static let current = "linux/\(architecture)"
    private static let ownVariants = variants(in: Files.text("/proc/cpuinfo") ?? "")
    private static let baselines: [Architecture: [String]] = [
        .amd64: ["", "v1"], .arm64: ["", "v8", "8", "v8.0"],
    ]

    /// The platform of these architectures; without any, that of this machine.
    init(_ architectures: [Architecture] = [], variants: [String] = ownVariants) {
        self.architectures = architectures.isEmpty ? [.current] : architectures
        self.variants = variants
    }

    /// The architecture of an image that names none.
    var preferred: Architecture { architectures[0] }

    /// What is acceptable, as the end of an error.
    var need: String {
        architectures == [.current]
            ? "this node is \(Self.current)"
            : "it must be for "
                + architectures.map { "linux/\($0.imageName)" }.joined(separator: " or ")
    }

    func accepts(_ architecture: Architecture?) -> Bool {
        architecture.map(architectures.contains) ?? false
    }

    /// How well `OS/ARCHITECTURE[/VARIANT]` fits: lower is better, `nil` if it does not.
    ///
    /// The baseline variant ranks best, as with docker, since the image must also run on nodes with
    /// other processors.
    func rank(of platform: String) -> Int? {
        let parts = platform.split(separator: "/", omittingEmptySubsequences: false)
        guard parts.count >= 2, parts[0] == "linux", let kind = Architecture(parts[1]),
            let place = architectures.firstIndex(of: kind)
        else { return nil }
        let (variant, first) = (
            parts.dropFirst(2).joined(separator: "/"), place * (variants.count + 1)
        )
        if Self.baselines[kind]?.contains(variant) == true { return first }
        return kind == .current ? variants.firstIndex(of: variant).map { first + $0 + 1 } : nil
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
