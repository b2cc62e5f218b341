package import NIOCore

/// What bounds the streams of a node.
package struct StreamLimits: Sendable {
    /// The most connections that others may have open.
    package var incomingMax = 4_096
    /// The most connections of one key; a node needs one, and another one now and then.
    package var incomingOfOneMax = 8
    /// The most handshakes that may be under way.
    package var handshakesMax = 256
    /// The most handshakes of one source that may be under way.
    package var handshakesOfOneMax = 64
    /// How many handshakes are begun in a second; each costs about half a millisecond of a core.
    package var handshakesPerSecondMax = 400
    /// How many handshakes one source may begin in a second.
    package var handshakesOfOnePerSecondMax = 100
    /// How long a handshake may take.
    package var handshakeTime: TimeAmount = .seconds(3)
    /// The most connections of strangers.
    package var unauthenticatedMax = 64
    /// How long a stranger may stay: time to ask for admission, and to be answered by another way.
    package var unauthenticatedTime: TimeAmount = .seconds(10)
    /// How long the machine at the other end may leave unconfirmed what was said on a connection; then
    /// that one is closed, and the next frame opens another.
    ///
    /// The kernel would wait for two minutes between its tries after a network was gone for as long,
    /// and a node's lease, which is renewed on streams, lapses after 20 s. Five tries fit in, enough
    /// for a network that loses every fifth packet. A node that is frozen for longer, while more is
    /// said to it than its kernel keeps, is called anew.
    package var lossTime: TimeAmount = .seconds(5)
    /// How long a connection that this node does not use stays open.
    package var idleTime: TimeAmount = .minutes(3)
    /// How long after its last use another node's connection serves to answer it: that node, which
    /// counts the same use, closes it much later.
    var answerTime: TimeAmount { .nanoseconds(idleTime.nanoseconds / 2) }
    /// How long another node's connection may be silent: it would have closed it long before.
    package var silenceTime: TimeAmount = .minutes(10)
    /// How often all this is looked after.
    package var sweepTime: TimeAmount = .seconds(5)

    /// `lossTime` as sockets take it.
    var lossMilliseconds: Int { Int(lossTime.nanoseconds / 1_000_000) }

    /// The usual bounds.
    package init() {}
}
