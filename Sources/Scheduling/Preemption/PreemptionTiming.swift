/// How long a task waits before room is made for it; simulations shorten it.
package struct PreemptionTiming: Hashable, Sendable {
    /// For how long tasks of the same priority may overtake it before room is kept.
    package var roomWait = PassedTask.lead
    /// How long after every node with room would have claimed a task it may stop a lower priority.
    package var priorityWait: Duration = .seconds(2)
    /// How long it is left to a peer that seems to have room, and may lack it for a reason of its own.
    package var peerWait: Duration = .seconds(30)
    /// How long a task waits before it stops another by share.
    package var shareWait: Duration = .seconds(60)
    /// How long a task runs before it may be stopped by share.
    package var runTimeMin: Duration = .seconds(600)
    /// For how long a submitter that was stopped for another of its priority does not stop that one.
    package var truce: Duration = .seconds(900)
    /// How often a node compares shares again, since they change on other nodes.
    package var shareInterval: Duration = .seconds(10)

    /// The times of a real cluster.
    package init() {}
}
