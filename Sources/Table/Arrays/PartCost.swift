/// How much of the cluster's bounded storage some records use.
struct PartCost: Hashable, Sendable {
    /// Records in the table.
    var rows = 0
    /// Bytes in the lock's table.
    var lockSizeBytes = 0
    /// The memory that result pages use, in bytes.
    var pageSizeBytes = 0
    /// The stored results that the records refer to, which take disk space.
    var results = ResultTally()

    /// An ended task's bytes in the lock's table, excluding its reason.
    static let lockEntrySizeBytes = 80
    /// The memory of a result page beside its entries: record, spec, dots and index entries.
    static let emptyPageSizeBytes = 2_048

    static func += (left: inout PartCost, right: PartCost) {
        left.rows += right.rows
        left.lockSizeBytes += right.lockSizeBytes
        left.pageSizeBytes += right.pageSizeBytes
        left.results += right.results
    }

    static func -= (left: inout PartCost, right: PartCost) {
        left.rows -= right.rows
        left.lockSizeBytes -= right.lockSizeBytes
        left.pageSizeBytes -= right.pageSizeBytes
        left.results -= right.results
    }
}
