import Model

extension CheckpointSpec {
    /// How often live sync stores files; with replication and download, a save arrives in 30 s.
    static let liveSyncInterval: Duration = .seconds(10)

    /// How often to request a checkpoint; with live sync, the store decides what is due.
    var pace: Duration { hasLiveSync ? min(interval, Self.liveSyncInterval) : interval }
}
