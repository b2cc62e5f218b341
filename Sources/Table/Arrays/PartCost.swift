/// What some records take of the things that the cluster can run out of.
struct PartCost: Hashable, Sendable {
    /// Records in the table.
    var rows = 0
    /// Bytes in the lock's table.
    var lockSizeBytes = 0
    /// Memory of result pages.
    var pageSizeBytes = 0
    /// What the pages name that takes room on disks.
    var results = ResultTally()

    /// What an ended task takes in the lock's table beside its reason.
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
