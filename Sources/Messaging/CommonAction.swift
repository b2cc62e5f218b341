package import Gossip
package import Model

/// What a component of any target may ask `Node` to do.
///
/// A component changes its own state and returns actions. `Node` performs them in order, possibly
/// calling back into that component. Actions run only after the component returns, so a step that
/// needs an action's result must itself be a later action.
package enum CommonAction: Sendable {
    /// Answer a client.
    case reply(RequestID, NodeReply)
    /// Send something to a peer, or change what this node advertises.
    case gossip(GossipEvent)
    /// Log a message, optionally about a task.
    case notice(Severity, String, task: TaskID? = nil)
    /// Count a peer's message as dropped; the reason is the label of a metric.
    case drop(String)
}

/// How urgent a notice is.
package enum Severity: String, Sendable {
    /// The log level for informational messages.
    case info
    /// Something does not work as it should, and is being worked around.
    case warning
    /// The log level for problems on which an operator must act.
    case error
}

/// A core target's `Action` type, which can wrap the actions that all targets share.
package protocol TargetAction { static func common(_ action: CommonAction) -> Self }

extension TargetAction {
    /// Answers a client.
    package static func reply(_ request: RequestID, _ reply: NodeReply) -> Self {
        .common(.reply(request, reply))
    }

    /// Refuses a client's request.
    package static func refuse(_ request: RequestID, _ refusal: Refusal) -> Self {
        .reply(request, .refused(refusal))
    }

    /// Passes an event to the `Membership` component.
    package static func gossip(_ event: GossipEvent) -> Self { .common(.gossip(event)) }

    /// Sends a message to a member; it may be lost.
    package static func send(
        _ message: PeerMessage, to peer: NodeID, via channel: Channel = .stream
    ) -> Self { .gossip(.send(payload: message.encoded, to: peer, via: channel)) }

    /// Logs a message.
    package static func notice(_ severity: Severity, _ text: String) -> Self {
        .common(.notice(severity, text))
    }

    /// Logs a warning that begins with a task's ID.
    package static func warning(about task: TaskID, _ text: String) -> Self {
        .common(.notice(.warning, "task \(task): \(text)", task: task))
    }

    /// Counts a peer's message as dropped.
    package static func drop(_ reason: String) -> Self { .common(.drop(reason)) }
}
