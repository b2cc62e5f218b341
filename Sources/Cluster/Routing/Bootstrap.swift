package import Gossip
import Model

extension Membership {
    /// Restores a node's membership from its disk, or starts an empty one.
    ///
    /// - Throws: When disk and origin contradict each other, the rows can't be read, or the node is
    ///   no longer a member.
    static func boot(
        _ boot: NodeBoot, _ configuration: NodeConfiguration, _ origin: NodeOrigin, seed: UInt64,
        at now: Instant
    ) throws(Refusal) -> Membership {
        let isEmpty = boot.image[.identity].isEmpty
        if origin == .resume, isEmpty { throw Refusal(.conflict, "the data directory is empty") }
        if origin != .resume, !isEmpty {
            throw Refusal(.conflict, "the data directory already belongs to a cluster")
        }
        var genesis: Genesis?
        if case .bootstrap(let nonce) = origin {
            genesis = Genesis(bootstrapNode: boot.key.publicKey, nonce: nonce)
        }
        var membership: Membership
        do {
            membership = try Membership(
                key: boot.key, next: boot.nextKey, bootID: boot.bootID,
                scheme: configuration.signatures,
                configuration: GossipConfiguration(of: configuration),
                metadata: configuration.metadata.advertising(DrainStore.drain(in: boot.image)),
                advertise: configuration.advertise,
                genesis: genesis, restored: boot.image, seed: seed, wallTime: boot.wallTime,
                at: now)
        } catch {
            throw Refusal(.storage, "the membership rows on disk can't be read (\(error))")
        }
        if let refusal = membership.evictionRefusal { throw refusal }
        if membership.isSuperseded { throw .keySuperseded }
        membership.localIPs = configuration.localIPs
        return membership
    }
}

extension NodeOrigin {
    /// Whether this start bootstraps a new cluster.
    package var isBootstrapping: Bool {
        if case .bootstrap = self { true } else { false }
    }
}

extension NodeConfiguration {
    /// What the node advertises to its peers.
    package var metadata: NodeMetadata {
        var metadata = NodeMetadata(
            name: name, version: version, capacity: capacity, labels: labels,
            isEligible: takesTasks, profile: profile)
        (metadata.gpuSizes, metadata.usualIP) = (gpuSizes, usualIP)
        metadata.report = NodeAbilities(self).report
        metadata.report?.options = options
        if metadata.encoded.count > NodeMetadata.sizeBytesMax - NodeOptions.headroomBytes {
            metadata.report?.options = nil
        }
        if !metadata.isWithinBounds { metadata.report?.grants = nil }
        // If the metadata is too large, drop fields to make room for the labels. Drop the timing
        // profile first: it is only used for a warning.
        if !metadata.isWithinBounds { metadata.profile = nil }
        if !metadata.isWithinBounds { metadata.report = nil }
        if !metadata.isWithinBounds { (metadata.gpuSizes, metadata.usualIP) = ([], nil) }
        for fault in faults { metadata.add(fault) }
        return metadata
    }
}

extension TableConfiguration {
    init(of configuration: NodeConfiguration) {
        self.init(retention: configuration.retention)
        history = configuration.history
        if !configuration.mutation.isOn(.skipsBudget) { sliceSize = configuration.sliceSize }
        repairInterval *= configuration.probeScale
        rangesInterval *= configuration.probeScale
        newerFields = configuration.newerFields
        mutation = configuration.tableMutation
    }
}

extension GossipConfiguration {
    init(of configuration: NodeConfiguration) {
        self.init(profile: configuration.profile)
        probeInterval *= configuration.probeScale
        exchangeInterval *= configuration.probeScale
        reconnectInterval *= configuration.probeScale
        mutation = configuration.gossipMutation
    }
}
