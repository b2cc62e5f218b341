import Foundation
import Glibc
import Model

/// Knows where each container's `/work` is, and keeps it from being removed while it is read.
///
/// A folder is part of its container's layer. If its outputs could not be stored, it moves out of the
/// layer and outlives the container, so that snapshots can rescue the files.
final class WorkFolders: @unchecked Sendable {
    /// How many folders outlive their containers; the oldest goes first.
    static let keptMax = 64
    /// How long such a folder may keep the disk full, during which the node takes no tasks.
    static let fullDiskTimeMax: Duration = .seconds(600)

    private let configuration: RunnerConfiguration
    /// Guards the rest; signaled when a folder is released.
    private let condition = NSCondition()
    private var readerCounts: [ContainerID: Int] = [:]
    private var changing: Set<ContainerID> = []
    /// The folders that outlive their containers, oldest first.
    private var kept: [(id: ContainerID, since: ContinuousClock.Instant)]

    /// Where a data directory has the folders that outlive their containers.
    static func keptDirectory(in dataDirectory: String) -> String { "\(dataDirectory)/unstored" }

    /// The keys of the unpacked trees that any folder needs.
    static func treesInUse(in dataDirectory: String) -> Set<String> {
        let (layers, kept) = ("\(dataDirectory)/layers", keptDirectory(in: dataDirectory))
        // In the order in which a folder moves, so that none is missed.
        let inLayers = Files.names(in: layers).flatMap {
            WorkFolder(directory: "\(layers)/\($0)/files").treesInUse
        }
        return Set(inLayers).union(
            Files.names(in: kept).flatMap { WorkFolder(directory: "\(kept)/\($0)").treesInUse })
    }

    /// Finds the folders that an earlier daemon has kept.
    init(_ configuration: RunnerConfiguration) throws(RunnerError) {
        self.configuration = configuration
        // Made in advance: it is needed when the disk is full.
        let directory = WorkFolders.keptDirectory(in: configuration.dataDirectory)
        try Files.makeDirectory(directory)
        kept = Files.names(in: directory).compactMap { ContainerID($0) }.sorted().map { ($0, .now) }
    }

    /// Reads a container's folder, which need not exist.
    func read<Value>(_ id: ContainerID, _ body: (WorkFolder) throws -> Value) rethrows -> Value {
        let isKept = condition.withLock {
            while changing.contains(id) { condition.wait() }
            readerCounts[id, default: 0] += 1
            return kept.contains { $0.id == id }
        }
        defer {
            condition.withLock {
                readerCounts[id] = readerCounts[id].flatMap { $0 > 1 ? $0 - 1 : nil }
                condition.broadcast()
            }
        }
        return try body(isKept ? keptFolder(id) : ContainerPaths(id, configuration).work)
    }

    /// Moves or removes a container's folder, once nobody reads it.
    func change(_ id: ContainerID, _ body: () -> Void) {
        condition.withLock {
            while changing.contains(id) || readerCounts[id] != nil { condition.wait() }
            changing.insert(id)
        }
        body()
        condition.withLock {
            changing.remove(id)
            condition.broadcast()
        }
    }

    /// Has a folder outlive its container.
    func keep(_ id: ContainerID) {
        change(id) {
            let source = ContainerPaths(id, configuration).work.directory
            guard rename(source, keptFolder(id).directory) == 0 else { return }
            condition.withLock { kept.append((id, .now)) }
        }
        for old in condition.withLock({ kept.dropLast(WorkFolders.keptMax) }) { discard(old.id) }
    }

    /// Removes the kept folders of an attempt and of its task's earlier attempts.
    func discard(upTo id: ContainerID) {
        for old in condition.withLock({ kept })
        where old.id.task == id.task && old.id.token <= id.token {
            discard(old.id)
        }
    }

    /// While the disk is full, removes folders that were kept for at least `age`, oldest first.
    func freeDiskSpace(olderThan age: Duration) {
        for old in condition.withLock({ kept }) where .now - old.since >= age {
            guard DiskSpace(of: configuration.dataDirectory)?.isFull == true else { return }
            discard(old.id)
        }
    }

    private func discard(_ id: ContainerID) {
        change(id) {
            Files.remove(keptFolder(id).directory)
            condition.withLock { kept.removeAll { $0.id == id } }
        }
    }

    private func keptFolder(_ id: ContainerID) -> WorkFolder {
        WorkFolder(directory: "\(WorkFolders.keptDirectory(in: configuration.dataDirectory))/\(id)")
    }
}
