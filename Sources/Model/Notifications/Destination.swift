/// Whose messages go to a destination, and about what.
package struct Recipient: Hashable, Comparable, Sendable {
    /// The submitter's name.
    package var name: String
    /// Whether the messages are about the cluster's health, and not the submitter's tasks.
    package var isForHealth: Bool

    package init(name: String, isForHealth: Bool = false) {
        (self.name, self.isForHealth) = (name, isForHealth)
    }

    package static func < (left: Recipient, right: Recipient) -> Bool {
        (left.name, left.isForHealth ? 1 : 0) < (right.name, right.isForHealth ? 1 : 0)
    }
}

/// Where messages are posted.
package struct Destination: Hashable, Sendable, CustomStringConvertible, CustomReflectable {
    /// The form of a message's body; the raw values are stored, and part of the API.
    package enum Format: String, CaseIterable, Sendable {
        case ntfy, slack, mattermost, discord
    }

    /// The URL, which is a secret because it grants permission to post.
    package var url: String
    /// The form of the body.
    package var format: Format

    /// The longest URL, in bytes.
    package static let urlSizeBytesMax = 1_024

    package init(url: String, format: Format) {
        (self.url, self.format) = (url, format)
    }

    /// The format alone, so that no log gets the URL.
    package var description: String { format.rawValue }
    /// A mirror without the URL.
    package var customMirror: Mirror { Mirror(self, children: ["format": format]) }
}

/// Why a message was not delivered.
package struct PostFailure: Error, Hashable, Sendable {
    /// The HTTP status code, if the service answered.
    package var status: UInt16?
    /// What went wrong, without the URL.
    package var cause: String
    /// Whether the service will never accept the message.
    package var isFinal = false
    /// How long the service asks its senders to wait.
    package var retryAfter: Duration?

    /// The longest `cause`, in bytes.
    package static let causeSizeBytesMax = 256

    package init(status: UInt16? = nil, _ cause: String) {
        (self.status, self.cause) = (status, cause.cut(toBytes: Self.causeSizeBytesMax))
    }
}

/// Identifies the posting of one message; unique within a daemon process.
package typealias PostID = Serial<Destination>
