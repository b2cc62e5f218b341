import Model

extension CheckpointSpec {
    /// The live sync interval; a saved file then reaches the client within 30 s.
    static let liveSyncInterval: Duration = .seconds(10)

    /// How often to request a checkpoint; with live sync, the store may skip some requests.
    var pace: Duration { hasLiveSync ? min(interval, Self.liveSyncInterval) : interval }
}
