/// The body of `PUT /v1/notify`.
package struct NotifyRequest: Codable, Hashable, Sendable {
    /// Where messages are posted; a secret that no reply shows.
    package var url: String
    /// `ntfy`, `slack`, `mattermost` or `discord`; by default it follows from the URL.
    package var format: String?
    /// Whether the messages are about the cluster's health, and not the caller's tasks.
    package var health: Bool?

    package init(url: String, format: String? = nil, health: Bool? = nil) {
        (self.url, self.format, self.health) = (url, format, health)
    }
}

extension NotifyRequest: KnownFields {
    package static var fieldNames: Set<String> { ["url", "format", "health"] }
}

/// Where the caller's messages go.
package struct NotifyView: Codable, Hashable, Sendable {
    /// The caller's name.
    package var submitter: String
    /// At most one for tasks, and one for health.
    package var destinations: [DestinationView]

    package init(submitter: String, destinations: [DestinationView]) {
        (self.submitter, self.destinations) = (submitter, destinations)
    }
}

/// A destination without its secret, and how its messages have gone.
package struct DestinationView: Codable, Hashable, Sendable {
    /// Whether the messages are about the cluster's health.
    package var health: Bool
    /// The form of the messages.
    package var format: String
    /// The URL's scheme, host and port.
    package var origin: String
    /// When a message was last accepted.
    package var lastSuccess: String?
    /// The last failure, which may be older than `lastSuccess`.
    package var lastFailure: PostFailureView?
    /// About how many tasks the answering node has unsent news.
    package var waiting: Int

    enum CodingKeys: String, CodingKey {
        case health, format, origin, waiting
        case lastSuccess = "last_success"
        case lastFailure = "last_failure"
    }

    package init(health: Bool, format: String, origin: String, waiting: Int) {
        (self.health, self.format, self.origin, self.waiting) = (health, format, origin, waiting)
    }
}

/// Why a message was not delivered.
package struct PostFailureView: Codable, Hashable, Sendable {
    /// The HTTP status code, if the service answered.
    package var status: Int?
    /// What went wrong, for people.
    package var message: String
    /// The name of the node that tried.
    package var node: String
    /// When it happened.
    package var time: String

    package init(status: Int?, message: String, node: String, time: String) {
        (self.status, self.message, self.node, self.time) = (status, message, node, time)
    }
}

/// The reply to `POST /v1/notify/test`.
package struct NotifyTestReply: Codable, Hashable, Sendable {
    /// Whether the service has accepted the message.
    package var delivered: Bool
    /// Why it has not.
    package var failure: PostFailureView?

    package init(failure: PostFailureView?) {
        (delivered, self.failure) = (failure == nil, failure)
    }
}
