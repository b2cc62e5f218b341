import Cluster
import ControlAPI
import Gossip
import Model
import Runner

extension NodeOptions {
    /// Extracts the node's non-default options from its settings, with normalized values.
    init(_ settings: DaemonSettings) {
        self.init()
        let shared = SharedFolder.paths(in: settings.labels)
        let volumes = settings.volumesAllowed.map(SharedFolder.normalized)
        self[.sharedDir] = Self.text(shared)
        self[.allowVolume] = Self.text(volumes.filter { !shared.contains($0) })
        self[.softwareDir] = Self.text(settings.softwareFolders)
        self[.allowCap] = Self.text(settings.capabilitiesAllowed)
        self[.retain] = settings.retention.map(Self.text)
        self[.userGroup] = settings.userSocket?.groupName
        self[.rootfs] = settings.rootfs.map(SharedFolder.normalized)
        if settings.allowsOutboundNetwork { self[.allowOutboundNetwork] = "set" }
        if settings.defaultNetwork == .outbound { self[.defaultNetwork] = "outbound" }
        if settings.defaultOnPartition != .pause {
            self[.defaultOnPartition] = settings.defaultOnPartition.rawValue
        }
        if settings.defaultRegistry != .dockerHub {
            self[.defaultRegistry] = settings.defaultRegistry.description
        }
        if settings.logSizeBytesMax != RunnerConfiguration.logSizeBytesUsual {
            self[.logMax] = Quantities.text(bytes: settings.logSizeBytesMax)
        }
        if settings.policy.name != StealPolicy.all[0].name {
            self[.stealPolicy] = settings.policy.name
        }
    }

    private static func text(_ values: [String]) -> String? {
        values.isEmpty ? nil : Set(values).sorted().joined(separator: ",")
    }

    private static func text(_ duration: Duration) -> String {
        let seconds = Int(duration.seconds.rounded(.up))
        let units = [(86_400, "d"), (3_600, "h"), (60, "m")]
        let (factor, unit) = units.first { seconds.isMultiple(of: $0.0) } ?? (1, "s")
        return "\(seconds / factor)\(unit)"
    }
}
