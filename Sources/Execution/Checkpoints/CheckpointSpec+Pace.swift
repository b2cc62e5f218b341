import Model

extension CheckpointSpec {
    /// How often a desk is stored; with its copy and its download, a save is at home within 30 s.
    static let liveSyncInterval: Duration = .seconds(10)

    /// How often the store is asked; it knows when the named folders of a desk are due.
    var pace: Duration { hasLiveSync ? min(interval, Self.liveSyncInterval) : interval }
}
