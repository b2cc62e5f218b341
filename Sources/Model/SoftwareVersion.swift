/// The version of all programs of this package; nodes advertise it to peers.
package enum SoftwareVersion {
    /// The version as people write it.
    package static let text = "0.9.0"
}
