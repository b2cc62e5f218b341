package import Model

/// A node's report to its peers of which tasks it can run, and of its problems.
///
/// Membership does not read it. The bit fields have a fixed size, so a new problem always fits.
package struct NodeReport: Hashable, Sendable {
    /// One bit for each thing that the node can do for a task.
    package var abilities: UInt8
    /// One bit for each thing that is wrong with the node now.
    package var troubles: UInt16 = 0
    /// Hashes of the directories and capabilities that the node allows tasks; `nil` if they did not
    /// fit into the report.
    package var grants: [UInt32]?
    /// The CPU architecture, as `uname -m` prints it.
    package var architecture: String?
    /// Fingerprints of system files that queued tasks need and the node lacks, as many as fit.
    package var missingFiles: [UInt32] = []
    /// The task or array for which the node keeps room.
    package var keptRoom: TaskID?
    /// A multi-node task that does not fit on this node, although the task table shows room.
    package var shortOf: TaskID?
    /// The daemon's options; `nil` if they did not fit in the report.
    package var options: NodeOptions?
    /// The machine's current faults, as many as fit.
    package var faults: [MachineFault] = []

    /// The most `missingFiles` that a node announces.
    package static let missingFilesMax = 16

    /// Makes a report without troubles.
    package init(abilities: UInt8, grants: [UInt32]?) {
        self.abilities = abilities
        self.grants = grants
    }
}
