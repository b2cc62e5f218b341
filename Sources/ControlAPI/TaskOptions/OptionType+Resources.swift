import Model

extension Quantities {
    /// The most of one resource that a task requests, or a node offers.
    package static let resourceCountMax: UInt32 = 1_000_000_000
}

extension OptionType<[String], ResourceCounts> {
    static let resourceCounts: Self = OptionType<[String], [String]>.list(of: .text).converted(
        read: { _ in ResourceCounts() }, show: { _ in nil })
}
