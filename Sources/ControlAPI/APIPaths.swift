/// The paths of the HTTP API, shared by the daemon and the client, which use no others.
package enum APIPaths {
    /// Where a daemon with `--user-group` listens by default, and where clients look for it.
    package static let userSocket = "/run/magpie.sock"
    /// Tasks: `GET` lists, `POST` submits.
    package static let tasks = "/v1/tasks"
    /// The list of nodes.
    package static let nodes = "/v1/nodes"
    /// Changes to tasks and nodes, as server-sent events.
    package static let events = "/v1/events"
    /// Each submitter's resource usage.
    package static let usage = "/v1/usage"
    /// Submitters' limits and their usage.
    package static let limits = "/v1/limits"
    /// `POST`: sets or unsets some limits.
    package static let limitChange = "/v1/limits/change"
    /// Where the caller's messages go: `GET` shows, `PUT` sets and `DELETE` removes that.
    package static let notify = "/v1/notify"
    /// `POST`: sends a test message.
    package static let notifyTest = "/v1/notify/test"
    /// The dashboard's page.
    package static let dashboard = "/"
    /// Task counts, and the nodes with their measured use.
    package static let overview = "/v1/overview"
    /// The queue's length over time.
    package static let history = "/v1/history"
    /// The attempts on each node in a period.
    package static let timeline = "/v1/timeline"
    /// What each submitter has queued and holds now.
    package static let shares = "/v1/shares"
    /// An array's members, split into groups of equal size, with each group's counts by state.
    package static func members(_ array: String) -> String { "\(task(array))/members" }
    /// The rows for `client compare`: one for a task, or one for each member of an array.
    package static func rows(_ id: String) -> String { "\(task(id))/rows" }
    /// `POST` with an upgrade to `forwardProtocol`: a TCP connection to a port in a task.
    package static func forward(_ id: String, port: UInt16) -> String {
        "\(task(id))/forward?port=\(port)"
    }
    /// The name of the protocol of forwarded connections, for the `Upgrade` header.
    package static let forwardProtocol = "magpie-forward/1"
    /// Join tokens: `POST` makes one.
    package static let tokens = "/v1/tokens"
    /// Tokens for this API: `POST` makes one.
    package static let apiTokens = "/v1/api-tokens"
    /// The caller's permissions.
    package static let access = "/v1/access"
    /// Images: `GET` lists, `POST ?name=` imports the body, `DELETE ?name=` removes a name.
    package static let images = "/v1/images"
    /// Data sets: `GET` lists their versions.
    package static let data = "/v1/data"
    /// One data set: `PUT` adds a version, `POST /check` checks beforehand that it may be uploaded,
    /// and `DELETE` removes versions.
    package static func data(_ name: String) -> String { "\(data)/\(name)" }
    /// The most bytes that an import may have.
    package static let importSizeBytesMax = 32 << 30
    /// Blobs: `POST` stores several, `PUT /DIGEST` stores one, and `GET /DIGEST?tree=DIGEST` reads
    /// a blob of the given tree.
    package static let blobs = "/v1/blobs"
    /// `POST`: reads several blobs.
    package static let readBlobs = "/v1/blobs/read"
    /// `POST`: which of these blobs the node lacks.
    package static let missingBlobs = "/v1/blobs/missing"
    /// File trees: `POST` stores a tree whose blobs were uploaded, and `POST /DIGEST/copies`
    /// replicates a tree to other nodes.
    package static let trees = "/v1/trees"
    /// `POST`: the node hands back its tasks and leaves the cluster.
    package static let leave = "/v1/leave"
    /// `POST`: forces a new quorum after a majority of voters is lost for good.
    package static let lockRecovery = "/v1/lock/recover"
    /// `POST`: rotates the node's key.
    package static let keyRotation = "/v1/key/rotate"
    /// The liveness probe.
    package static let health = "/healthz"
    /// Whether work can start in the cluster, and what is wrong with it.
    package static let clusterHealth = "/v1/health"
    /// Whether the node belongs to a cluster, takes requests, and sees a quorum of the lock.
    package static let readiness = "/readyz"
    /// Counters in the text format of Prometheus.
    package static let metrics = "/metrics"

    /// The API's description in the format of OpenAPI.
    package static let description = "/openapi.json"

    /// One task; `fragment` is its ID, or a unique prefix or suffix.
    package static func task(_ fragment: String) -> String { "\(tasks)/\(fragment)" }
    /// Adds the `rank` query parameter, if any, to a task's path.
    package static func path(_ path: String, rank: Int?) -> String {
        rank.map { "\(path)\(path.contains("?") ? "&" : "?")rank=\($0)" } ?? path
    }
    /// `POST`: cancels all unfinished tasks matching the given IDs, names and labels.
    package static let bulkCancel = "/v1/tasks/cancel"
    /// `POST`: changes the settings of many tasks.
    package static let bulkUpdate = "/v1/tasks/update"
    /// The most task IDs in a request to `bulkCancel` or `bulkUpdate`; they fit `bodySizeBytesMax`.
    package static let bulkCountMax = 16_384
    /// The chunks of an array that have ended, and its progress.
    package static func chunks(_ array: String) -> String { "\(task(array))/chunks" }
    /// The output of ended chunks; `chunks` has their numbers as ranges, such as `0-99,120`.
    package static func chunkLogs(_ array: String, chunks: String) -> String {
        "\(self.chunks(array))/\(chunks)/logs"
    }
    /// Schedules: `GET` lists, `POST` adds.
    package static let schedules = "/v1/schedules"
    /// One schedule, by name or ID: `GET` shows it, `DELETE` removes it.
    package static func schedule(_ name: String) -> String { "\(schedules)/\(name)" }
    /// `GET ?cron=&time_zone=`: checks an expression, and lists its next times.
    package static let cron = "/v1/cron"
    /// An exec or attach session: `POST` to `/input` and `/resize` below it.
    package static func execSession(_ id: String) -> String { "/v1/calls/\(id)" }
    /// The header in which a client's requests and a node's responses state their version.
    package static let versionHeader = "magpie-version"
    /// The media type of log frames, one JSON object a line.
    package static let frames = "application/x-ndjson"
    /// The media type of a brief task list, with one `TaskBrief` a line.
    package static let briefs = "text/vnd.magpie.tasks"
    /// The keepalive interval of idle frame and event streams.
    ///
    /// A keepalive is an empty line or a comment. After missing several, assume the node is lost.
    package static let silenceMax: Duration = .seconds(10)
    /// The largest body of a request, in bytes.
    package static let bodySizeBytesMax = 1 << 20
}
