extension Duration {
    /// The duration in its two largest units, as `--timeout` reads it: `45s`, `5m`, `2h30m`, `3d4h`.
    package var shortText: String {
        var rest = Swift.max(components.seconds, 0)
        let parts = [(86_400, "d"), (3_600, "h"), (60, "m"), (1, "s")].map {
            (size: Int64, unit: String) in
            defer { rest %= size }
            return (count: rest / size, unit: unit)
        }
        let shown = parts.drop { $0.count == 0 }.prefix(2).filter { $0.count > 0 }
        guard shown.isEmpty else { return shown.map { "\($0.count)\($0.unit)" }.joined() }
        return self > .zero ? "\(nanoseconds / 1_000_000)ms" : "0s"
    }
}
