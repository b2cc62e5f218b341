/// The pause of a task whose node has no lease, as the API shows it.
package struct PauseView: Codable, Hashable, Sendable {
    /// The task's node.
    package var node: String
    /// When the task was paused.
    package var since: String
    /// When its attempt is given up; absent if no time is set.
    package var until: String?
    /// Whether the task restarts at `until`, rather than being lost.
    package var startsOver: Bool

    enum CodingKeys: String, CodingKey {
        case node, since, until
        case startsOver = "starts_over"
    }

    /// Makes a view.
    package init(node: String, since: String, until: String?, startsOver: Bool) {
        (self.node, self.since, self.until, self.startsOver) = (node, since, until, startsOver)
    }
}
