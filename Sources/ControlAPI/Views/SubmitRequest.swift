/// A submission as the API takes it.
package struct SubmitRequest: Codable, Hashable, Sendable {
    /// An ID (UUID of version 7) that the client chose, so that it may repeat itself safely.
    package var id: String?
    /// What to run.
    package var spec: SpecView
    /// How many disks must hold the task: a number, or `majority`; 2 when absent.
    package var ack: String?

    enum CodingKeys: String, CodingKey, CaseIterable {
        case id, spec, ack
    }

    /// Makes a request.
    package init(id: String? = nil, spec: SpecView, ack: String? = nil) {
        self.id = id
        self.spec = spec
        self.ack = ack
    }
}

/// The answer to a submission.
package struct SubmitReply: Codable, Hashable, Sendable {
    /// The task.
    package var task: TaskView
    /// How many disks hold it.
    package var copies: Int
    /// What a person should know: too few disks, no lock quorum, no node that can run it; absent
    /// when all is well.
    package var notice: String?

    /// Makes a reply.
    package init(task: TaskView, copies: Int, notice: String? = nil) {
        self.task = task
        self.copies = copies
        self.notice = notice
    }
}

/// Input that can't be understood: the field, the value and what it takes.
package struct InvalidInput: Error, Hashable, Sendable, CustomStringConvertible {
    /// The field of a submission that holds it; `nil` when it stands elsewhere.
    package var field: String?
    /// The value, and what is wrong with it.
    package var cause: String

    /// The whole sentence.
    package var description: String { field.map { "\($0): \(cause)" } ?? cause }

    /// Makes an error about no field of a submission.
    package init(_ cause: String) {
        self.cause = cause
    }

    /// Makes an error about a field of a submission.
    package init(field: String, _ cause: String) {
        self.field = field
        self.cause = cause
    }
}
