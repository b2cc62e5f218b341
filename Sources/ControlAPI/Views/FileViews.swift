/// A tree of files in the blob store, as the API takes and shows it.
package struct TreeView: Codable, Hashable, Sendable {
    /// `sha256:` and the manifest's hash; omitted for a task's inputs in replies.
    ///
    /// The digest gives access to the files, and inputs may hold secrets, as the environment does.
    package var digest: String?
    /// The total size of the files.
    package var sizeBytes: UInt64
    /// The number of files, folders and links.
    package var entries: UInt64

    enum CodingKeys: String, CodingKey {
        case digest, entries
        case sizeBytes = "size_bytes"
    }

    package init(digest: String?, sizeBytes: UInt64, entries: UInt64) {
        self.digest = digest
        self.sizeBytes = sizeBytes
        self.entries = entries
    }
}

/// What an attempt has left in the blob store.
package struct OutputsView: Codable, Hashable, Sendable {
    /// The output files from `/work`, if any.
    package var files: TreeView?
    /// The whole log; absent when it is empty or was not stored.
    package var log: TreeView?
    /// Why the files could not be stored.
    package var error: String?
    /// Whether no reachable node has the files; only in single-task replies.
    package var lost: Bool?
    /// Warnings that a chunk's array members overwrote output files, or that input names clash.
    package var notices: [String]?
    /// The output marks, as a tree of empty files.
    ///
    /// Its folder `deleted` lists the deleted inputs, and `unchanged` the unmodified entries of
    /// `files`.
    package var marks: TreeView?
    /// Why the results differ from a local run's; one remark per cause.
    package var remarks: [RemarkView]?
    /// The files left on the attempt's node, outside the blob store.
    package var kept: KeptFilesView?

    package init(
        files: TreeView? = nil, log: TreeView? = nil, error: String? = nil, lost: Bool? = nil,
        notices: [String]? = nil
    ) {
        self.files = files
        self.log = log
        self.error = error
        self.lost = lost
        self.notices = notices
    }
}

/// An attempt's new and changed files that exist only in the kept folder on its node.
package struct KeptFilesView: Codable, Hashable, Sendable {
    /// The name that identifies these files in `FetchedRequest.trees`.
    package var name: String
    /// The attempt's number, for a `SnapshotRequest`.
    package var attempt: Int
    /// The node with the files.
    package var node: String
    /// `kept`, `removed` (to free space) or `discarded`.
    package var state: String
    /// The files' size, without holes.
    package var sizeBytes: UInt64
    /// How many files and links there are.
    package var entries: UInt64

    enum CodingKeys: String, CodingKey {
        case name, attempt, node, state, entries
        case sizeBytes = "size_bytes"
    }

    /// Whether the node still has the files.
    package var isThere: Bool { state == "kept" }

    package init(
        name: String, attempt: Int, node: String, state: String, sizeBytes: UInt64, entries: UInt64
    ) {
        (self.name, self.attempt, self.node, self.state) = (name, attempt, node, state)
        (self.sizeBytes, self.entries) = (sizeBytes, entries)
    }
}

/// A warning about a task's results.
package struct RemarkView: Codable, Hashable, Sendable {
    /// The raw value of an `OutputRemark.Cause`.
    package var cause: String
    /// What happened and what to do; for an array, starts with the affected array members.
    package var message: String

    package init(cause: String, message: String) {
        (self.cause, self.message) = (cause, message)
    }
}

/// The body of `POST /v1/blobs/missing`, and its reply: the blobs the node lacks.
package struct BlobList: Codable, Hashable, Sendable {
    /// The blobs' digests, each as `sha256:` and 64 hexadecimal digits.
    package var digests: [String]
    /// In a request: a probe of the client of 0.8.0, which is ignored.
    package var software: Bool?
    /// In a request: another such probe.
    package var home: Bool?
    /// In the reply to an empty list: the architectures of the nodes that run tasks.
    package var architectures: [String]?

    /// The most digests in one request.
    package static let countMax = 4_096

    package init(digests: [String]) { self.digests = digests }
}

/// The body of `POST /v1/trees/{id}/copies`.
package struct TreeCopyRequest: Codable, Hashable, Sendable {
    /// How many nodes must store the tree before the request ends: a number, or `majority`.
    package var ack: String?

    package init(ack: String?) {
        self.ack = ack
    }
}

/// One line of the reply to `POST /v1/trees/{id}/copies`; the last one has `copies` or `error`.
package struct TreeCopyProgress: Codable, Hashable, Sendable {
    /// How much other nodes have received so far, in bytes.
    package var bytes: UInt64
    /// How many nodes have the tree on disk.
    package var copies: Int?
    /// Why the tree was not copied.
    package var error: String?

    /// Makes one progress frame.
    package init(bytes: UInt64, copies: Int? = nil, error: String? = nil) {
        self.bytes = bytes
        self.copies = copies
        self.error = error
    }
}

/// The body of `POST /v1/tasks/{id}/snapshot`, whose reply is a `TreeView`.
package struct SnapshotRequest: Codable, Hashable, Sendable {
    /// A file or folder, relative to `/work`; absent for the task's outputs so far.
    package var path: String?
    /// The number of an ended attempt whose kept folder is to be read.
    package var attempt: Int?
    /// Whether the client polls a running task's outputs; `path` then filters those outputs.
    package var follow: Bool?
    /// Whether to return the task's input files instead of its outputs.
    package var inputs: Bool?
    /// Whether to return marks with what a running task has looked for in its home.
    package var lookups: Bool?

    package init(path: String?, attempt: Int? = nil, follow: Bool? = nil, inputs: Bool? = nil) {
        (self.path, self.attempt, self.follow, self.inputs) = (path, attempt, follow, inputs)
    }
}
