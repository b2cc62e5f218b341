import Foundation
import Model
import NodeIO
import Runner
import Secrets

/// The values of `--resource`, `--cdi-dir` and `--exclude-gpu`.
struct ResourceSettings {
    /// The counts from `--resource`; with a count of 0, the node does not offer that resource even
    /// if it detects devices.
    let counts: [String: UInt32]
    /// Where CDI specs are read; a later folder wins.
    let cdiFolders: [String]

    private let excludedGPUs: [String]
    private let labels: [String]
    /// How many more bytes of labels fit within the size limit of the node's metadata.
    private let spareBytes: Int

    /// How many bytes of a node's metadata its labels and resources may take together.
    static let sizeBytesMax = 384
    /// The most metadata bytes that a resource takes besides its name.
    private static let entrySizeBytes = 6

    /// The systemd unit that writes NVIDIA's CDI spec at boot, maybe after we start.
    private static let refreshUnit =
        "/etc/systemd/system/multi-user.target.wants/nvidia-cdi-refresh.service"

    /// Reads the options; a later count of a resource replaces an earlier one.
    init(_ texts: OptionTexts, labels: [String] = []) throws {
        cdiFolders = try DaemonOptionTable.all.cdiFolders.read(texts)
        counts = Dictionary(try DaemonOptionTable.all.resources.read(texts)) { $1 }
        // Always reserve room for `gpu`, so that a later start that finds GPUs does not fail.
        let names = Set(counts.filter { $0.value > 0 }.keys).union([ResourceCounts.gpu])
        guard names.count <= ResourceCounts.countMax else {
            throw StartFailure(
                "--resource: too many resources; the limit is \(ResourceCounts.countMax - 1) "
                    + "besides gpu")
        }
        let sizeBytes =
            labels.reduce(0) { $0 + $1.utf8.count + 2 }
            + names.reduce(0) { $0 + $1.utf8.count + Self.entrySizeBytes }
        (self.labels, spareBytes) = (labels, Self.sizeBytesMax - sizeBytes)
        excludedGPUs = try DaemonOptionTable.all.excludedGPUs.read(texts)
        guard sizeBytes <= Self.sizeBytesMax else {
            throw StartFailure(
                "--resource: the resources and labels take \(sizeBytes) bytes, and the limit is "
                    + "\(Self.sizeBytesMax); use fewer or shorter ones")
        }
    }

    /// NVIDIA's driver, unless the node is to offer no GPU.
    var driver: GPUDriver? { counts[ResourceCounts.gpu] == 0 ? nil : GPUDriver() }

    /// Queries the GPU driver with a timeout; `--resource gpu` overrides `CUDA_VISIBLE_DEVICES`.
    func census(asking driver: GPUDriver?, waiting wait: Duration) -> GPUCensus {
        let visible =
            counts[ResourceCounts.gpu] == nil
            ? ProcessInfo.processInfo.environment["CUDA_VISIBLE_DEVICES"] : nil
        var census = GPUCensus(excluded: excludedGPUs, visible: visible)
        census.isWaiting = driver != nil
        if let report = driver?.report(waiting: wait) { census.read(report) }
        return census
    }

    /// The operator's labels, plus the GPU model's label if it fits and the operator set none.
    func labels(adding model: String?) -> [String] {
        guard let model, model.utf8.count + 2 <= spareBytes,
            !labels.contains(where: { $0.hasPrefix(GPULabel.prefix) })
        else { return labels }
        return (labels + [model]).sorted()
    }

    /// The devices that the CDI specs and the GPU driver list.
    func readCatalog(_ roll: GPUCensus.Roll) -> DeviceCatalog {
        var catalog = readCatalog()
        catalog.apply(roll, fillsIn: cdiFolders == DeviceCatalog.defaultFolders)
        return catalog
    }

    /// The devices from this catalog that the node offers to tasks.
    func inventory(of catalog: DeviceCatalog) -> DeviceInventory {
        let isRefreshed =
            cdiFolders == DeviceCatalog.defaultFolders && Files.exists(Self.refreshUnit)
        return DeviceInventory(catalog, counts: counts, expectsGPUSpec: isRefreshed)
    }

    /// Reads the CDI specs, in whatever encoding they were saved.
    func readCatalog() -> DeviceCatalog {
        DeviceCatalog(folders: cdiFolders, areNamed: cdiFolders != DeviceCatalog.defaultFolders) {
            path in
            do throws(TextFile.Failure) {
                return try TextFile(path: path).lines.map(\.text).joined(separator: "\n")
            } catch {
                throw RunnerError("it \(error)")
            }
        }
    }
}
