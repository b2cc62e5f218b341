import ControlAPI
import Foundation
import NIOHTTP1
import TestSupport
import Testing

/// The schemas of requests accept what the server accepts, and nothing else.
@Suite(.sharesCore, .timeLimit(.minutes(30))) struct RequestSchemaTests {
    /// Test cases, one per row, as `TEMPLATE | ACCEPTED | REFUSED`; each accepted or refused JSON
    /// value replaces the template's `%`.
    ///
    /// A line that begins with an HTTP method sets the route for the rows below it, and may give a
    /// request body whose `%` their templates replace. A template `?NAME` is a query parameter.
    /// `<N*TEXT>` stands for TEXT repeated N times, and `<N,JSON>` for N equal list items.
    private static let table = #"""
        POST /v1/tasks {"spec":{"command":["x"]},%}
        "ack":% | "1" "majority" "4294967295" null | "0" "4294967296" "all" 2
        "id":% | "01A210d7-041f-7055-b9c0-290a894b2396" null | "01a210d7" ""
        "other":% | | 1 null
        POST /v1/tasks {%}
        "spec":% | {"command":[],"image":"x"} {"command":["x",""]} | null {} {"command":[]} {"command":[""]}
        "spec":{"command":%} | [<4096,"x">] ["<131072*x>"] | [<4097,"x">] ["<131073*x>"] "x"
        POST /v1/tasks {"spec":{"command":["x"],%}}
        "other":% | | 1
        "name":% | "0_.-" "<63*x>" null | "" "-a" "<64*x>" "é"
        "labels":% | [] ["a="] ["a=<253*x>"] | ["a"] ["=b"] ["a=\t"] ["a=<254*x>"] ["a=","a="] [null]
        "terminal":% | {"rows":0,"columns":65535} null | {"rows":1} {"rows":-1,"columns":1} {"rows":1,"columns":1,"x":1}
        "cpus":% | 0.001 4096 | 0.0009 4096.1 "1"
        "memory":% | 4194304 18446744073709551615 | 4194303 18446744073709551616 4194304.5
        "pids":% | 4 4194304 | 3 4194305
        "unnamed_limits":% | ["cpus","pids"] | ["disk"]
        "image":% | "a" "h.x:5000/a__b/c-d:T_1" "[::1]:1/a" "a@sha256:<64*0>" "<255*a>" | "" "A" "a/" "a:" "a___b" "a:<129*t>" "<256*a>"
        "rootfs":% | "/" | "a" ""
        "image":"a","rootfs":% | null | "/"
        "environment":% | ["a="] | ["a"] ["="]
        "constraints":% | ["a=b"] | ["a"]
        "workdir":% | "/" | "" "a"
        "volumes":% | ["/:/a"] ["/..a:/b:ro"] ["/a:/..:rw"] | ["/a"] ["/a:/"] ["a:/b"] ["/a/..:/b"] ["/a:/b:x"]
        "restart":% | "always" "on-failure" "on-failure:1000000" | "no" "on-failure:0" "on-failure:1000001"
        "stdin":true,"restart":% | "never" null | "always"
        "max_attempts":% | 1 1000000 | 0 1000001
        "on_partition":% | "wait" null | "stop"
        "retain_seconds":% | 0 315360000 | -1 315360001
        "timeout_seconds":% | 0.001 999999999 | 0 1000000000
        "grace_seconds":% | 0 86400 | -0.1 86401
        "files":% | {} {"inputs":null} | {"x":1} {"program":"a"} {"inputs":{"size_bytes":0,"entries":0}}
        "files":{"download":%} | ["..a"] ["<4096*a>"] [<1024,"a">] | [""] ["/a"] ["a/.."] ["\u0000"] ["<4097*a>"] [<1025,"a">]
        "software":% | null | {} {"folders":[]} {"folders":[{"path":"/a","tree":{"size_bytes":0,"entries":0}}]}
        "software":{"folders":[{TREE,"path":%}]} | "/a" "/work/.venv" "/usr/a" "/process" "/<4095*a>" | "" "a" "/" "/work" "/usr" "/proc" "/dev/a" "/a/" "/a//b" "/a/.." "/./a" "/\u0000" "/<4096*a>" "/a","x":1
        "software":{"folders":[{TREE,"path":"/a"}],%} | "links":[{"path":"/b","target":"/work"}] "search_path":[<64,"/a">] "system_files":null "architecture":"<64*x>" | "links":[{"path":"/tmp","target":"/a"}] "links":[{"path":"/b","target":"a"}] "search_path":["/a:b"] "system_files":[<65,"/a">] "architecture":"" "architecture":"<65*x>" "x":1
        "array":{"indices":%} | "0" "1-9:2,,4%16384" "4294967295" | "" "a" "1:2" "1-2:0" "1%0" "1%16385" "4294967296"
        "array":{"indices":"1",%} | "chunk":1024 "max_parallel":16384 "max_failures":10000 "chunk":null | "chunk":0 "chunk":1025 "max_parallel":16385 "max_failures":10001 "x":1 "entries":{"size_bytes":1,"entries":1}
        "array":{"indices":"1"},% | "stdin":false | "stdin":true "restart":"always" "terminal":{"rows":1,"columns":1}
        "dependencies":[{"task":"TASK",%}] | "condition":"any" "upload":null | "condition":"x" "upload":"/a" "x":1
        "checkpoint":% | "a" "./a/b/" "/work/a" "..a" "work" "<255*a>" "." "./" "/work" "/work/." null | "" "/" "/a" "/workers/a" "a/.." "\u0000" "<256*a>" 1
        "checkpoint":"a","more_checkpoints":% | [] ["b","."] ["b","b","b","b","b","b","b","b","b","b","b","b","b","b","b"] null | ["/b"] [""] "b" ["b","b","b","b","b","b","b","b","b","b","b","b","b","b","b","b"]
        "more_checkpoints":% | [] null | ["b"]
        "local_paths":% | [] ["/a"] ["/a","/b","/c","/d"] null | ["a"] [""] ["/a","/b","/c","/d","/e"] "/a"
        "sequence":% | true false null | 1
        "at_home":% | true false null | 1
        "home_paths":% | [] ["a"] ["a","b/c"] null | ["/a"] [""] "a"
        "outside_paths":% | [] ["/a"] ["/a","/b/c/"] null | ["a"] [""] "/a"
        "home_link":% | "/a" null | "a" ""
        "local_watched":% | [] ["."] ["a","b/c"] null | ["/a"] [""] "a"
        "arch":% | "x86_64" "amd64" "aarch64" "arm64" "any" null | "arm" "" 1
        "local_arch":% | "x86_64" "aarch64" null | "any" "arm64" ""
        "local_programs":% | "x86_64" "aarch64" "any" null | "arm" ""
        "cache_generation":% | 0 4294967295 null | -1 4294967296 "1"
        "local_home":% | "/a" null | "a" ""
        "local_variables":% | ["a="] null | ["a"] ["="]
        "delete":% | true false null | 1
        "local_folder":% | "/a" null | "a" ""
        "local_commit":% | "0f" "<64*a>" null | "" "A" "main" "<65*a>"
        "local_changes":% | true false null | 1
        "local_options":% | ["--here"] null | "a"
        "replace_in_words":% | true false null | 1
        "array":{"indices":"1"},"grid":% | ["a=1"] [] null | ["a"] "a=1"
        "index_argument":% | true false null | 1
        "desk":% | true false null true,"checkpoint_every_seconds":5 | 1 false,"checkpoint_every_seconds":5 true,"array":{"indices":"1-2","chunk":2}
        "checkpoint":"a","checkpoint_every_seconds":% | 1 604800 null | 0.9 604801
        "checkpoint_every_seconds":% | null | 60
        "checkpoint":"a","array":{"indices":"1-2","chunk":%} | 1 null | 2
        "gpus":% | 0 1000000000 | -1 1000000001
        "resources":% | ["a:0"] ["<32*a>=1000000000"] | ["a"] ["A=1"] ["cpu=1"] ["a=1000000001"] ["<33*a>=1"]
        "preemptible":true,% | "restart":"always" "stdin":false | "restart":"never" "stdin":true
        "nodes":% | 1 1024 null | 0 1025 "2"
        "launcher":% | false null true,"nodes":2 | true true,"nodes":null
        "nodes":2,% | "network":"host" "hostname":"@node" "stdin":true "on_partition":"rerun" | "network":"none" "network":"outbound" "userns":true "hostname":"a" "preemptible":true "on_partition":"wait" "array":{"indices":"1"}
        "priority":% | -1000 1000 | -1001 1001
        "first":% | true false null | 1
        "hold":% | true false null | 1
        "not_before":% | "1970-01-01T00:00Z" "2030-12-31t23:59:60.5+0100" | "2030-01-01" "2030-01-01T00:00:00" "1969-01-01T00:00Z" "2030-13-01T00:00Z"
        "user":% | "a:0" "<255*a>" | "" "a:" "a:b:c" "a\tb" "<256*a>"
        "hostname":% | "A.b-" "<64*a>" | "" "-a" "a_b" "<65*a>"
        "entrypoint":% | null | []
        "image":"a","entrypoint":% | [] [""] | "x"
        "stop_signal":% | "1" "64" "sigint" "RTMIN+30" | "0" "65" "FOO" "RTMAX-31" 9
        "userns":true,"network":% | "none" "outbound" | "host" "bridge"
        "tmpfs":% | ["/a"] ["/process:size=4k"] [<64,"/a">] | ["/"] ["a"] ["/proc/a"] ["/a/.."] ["/a:ro"] [<65,"/a">]
        "cap_add":% | ["all","Cap_Net_Raw"] | ["FOO"]
        "ulimits":% | ["nofile=1:unlimited"] ["core=-1"] | ["foo=1"] ["core"] ["core=1:2:3"] ["core=-2"]
        "shm_size":% | 4096 | 4095
        "disk":% | 1048576 | 1048575
        "read_only":% | false null | "true" 1
        POST /v1/schedules {%}
        "cron":"@daily","spec":{"command":["x"],%} | "name":"a" "name":"a","nodes":2 | "name":null "name":"a","stdin":true "name":"a","restart":"always" "name":"a","preemptible":true "name":"a","array":{"indices":"1"}
        "spec":{"command":["x"],"name":"a"},"cron":% | "59\t0-23/2\t31\tjan,12\t7" | "" "@reboot" "60\t*\t*\t*\t*" "*\t*\t0\t*\t*" null
        "spec":{"command":["x"],"name":"a"},"cron":"@daily",% | "overlap":null "deadline_seconds":10 "time_zone":"UTC" | "overlap":"x" "deadline_seconds":9 "deadline_seconds":1000000001 "time_zone":""
        POST /v1/tasks/cancel %
        % | {"names":["z"],"labels":null} {"submitter":""} {"labels":[<1024,"z">]} | {} {"names":[]} {"names":[<1025,"z">]} {"submitter":"<257*z>"}
        {"ids":%} | [] [<16384,"01a210d7-041f-7055-b9c0-290a894b2396">] | null ["01a2"] [<16385,"TASK">]
        POST /v1/tasks/update {%}
        "update":{"hold":false},"ids":% | [] ["TASK"] [<16384,"TASK">] | null ["01a2"] [<16385,"TASK">]
        "ids":["TASK"],"update":% | {"priority":-1} | null {} {"priority":1001} {"x":1}
        POST /v1/tasks/{id}/retry %
        % | {} {"ack":null} {"fresh":true} {"from":"a"} | {"x":1} {"fresh":1} {"from":1}
        {"changes":%} | null {} {"memory":4194304,"timeout_seconds":null} | {"name":"a"} {"memory":"1G"}
        {"current":%} | null {} {"command":["x"],"environment":["a="],"files":{}} | {"name":"a"} {"command":"x"} {"files":{"x":1}}
        {"parents":%} | null {} | [] {"TASK":1} {"TASK":"01a2"}
        POST /v1/tasks/{id}/update {%}
        % | "hold":false "first":true,"hold":null "unlimited":true | "hold":null "unlimited":false "hold":1 "memory":1
        "timeout_seconds":% | 0.001 999999999 | 0 1000000000 "1"
        "priority":% | -1000 1000 | -1001 1001
        "max_parallel":% | | 0 16385
        POST /v1/tasks/{id}/signal {"signal":%}
        % | 1 64 | 0 65 "1" null
        POST /v1/tasks/{id}/exec {"command":%}
        % | ["x",""] ["x"],"user":null ["x"],"environment":["a="] | [] [""] ["x"],"workdir":"a" ["x"],"user":":" ["x"],"environment":["a"]
        POST /v1/tasks/{id}/snapshot {"path":%}
        % | null "" "a/b" "/work/a" | "/etc" "/workers" "a/.." "<256*a>"
        null,% | "follow":true "inputs":true "inputs":null | "follow":1 "inputs":1
        POST /v1/nodes/{id}/evict %
        % | {"cascade":false} | {} {"cascade":null}
        POST /v1/nodes/{id}/drain %
        % | {} {"reason":null} | {"x":1} {"force":1}
        POST /v1/limits/change {%,"unlimited":["tasks"]}
        % | "submitter":"<256*a>" "default":true "submitter":"a","default":false | "submitter":"" "submitter":"<257*a>" "default":false "submitter":"a","default":true "submitter":"a","x":1
        "submitter":"a","unset":% | ["gpus","cpus","memory"] null | ["disk"] "gpus"
        "submitter":"a","limits":{%} | "gpus":0 "gpus":1000000000 "cpus":0 "cpus":0.001 "cpus":1000000 "memory":0 "memory":4194304 "gpus":null | "gpus":-1 "gpus":1000000001 "cpus":0.0009 "cpus":1000001 "memory":4194303 "disk":1
        POST /v1/tokens {"lifetime_seconds":%}
        % | 1 31536000 1,"uses":null 1,"uses":5000000000 | 0 31536001 1,"uses":0
        POST /v1/api-tokens {"role":%}
        "read","lifetime_seconds":% | 316224000 1,"name":"_a.b@c" | 0 316224001 1,"name":"-a" 1,"name":"<65*a>"
        %,"lifetime_seconds":1 | "user" | "root"
        POST /v1/images/pull %
        % | | {} {"reference":"A"} {"reference":"a","name":"A"}
        POST /v1/blobs/missing {"digests":%}
        % | [] ["sha256:<64*a>"] [],"software":true [],"software":null | ["sha256:<64*A>"] [],"software":1
        POST /v1/trees {"digest":%}
        % | | "x","size_bytes":0,"entries":0 "sha256:<64*a>","size_bytes":-1,"entries":0
        GET /v1/tasks
        ?limit | 1 1000000 | 0 1000001 "x"
        ?state | ["lost"] | ["gone"]
        ?search | "<255*a>" | "<256*a>"
        ?before | "TASK" | "01a2"
        ?reasons | true | 1
        ?newest | "ended" | "x"
        ?since | "10m" "1h30m" "1.5" "2026-01-01" "2026-01-01T10:00Z" "1-00:00" | "" "x" "09:00" "2026-03" "5y"
        GET /v1/tasks/{id}
        ?wait | 0 | -1 "x"
        GET /v1/tasks/{id}/logs
        ?tail | "all" "0" "10000000" | "10000001" "-1" "x"
        ?stream | "stderr" | "both"
        ?from | "1.2-0-0" | "0-0" "1-0-0"
        ?attempt | 4294967295 | 4294967296 -1
        ?rank | 0 1023 | -1 1024 "x"
        ?timestamps | true | 1
        ?brief | true | 1
        GET /v1/history
        ?range | "24h" "90" | "" "x" "-1"
        GET /v1/timeline
        ?since | "1d" | "x"
        ?limit | 10000 | 0 10001
        GET /v1/usage
        ?until | "1d" | "x"
        GET /v1/images/lookup
        ?name | "a:b" | "" "A"
        GET /v1/cron
        ?cron | "@daily" | "" "x"
        """#

    @Test func `schema and server agree on boundary values`() async throws {
        try await TestAPI.run { api in
            let schemas = try JSONSchema()
            let task = try await api.submit().value(SubmitReply.self).task.id
            var route: [String] = []
            let digest = "sha256:" + String(repeating: "a", count: 64)
            let tree = #""tree":{"digest":"\#(digest)","size_bytes":0,"entries":1}"#
            let table = Self.table.replacing("TASK", with: task).replacing("TREE", with: tree)
            for line in table.split(separator: "\n") {
                let cells = line.split(separator: "|").map {
                    $0.split(separator: " ").map(String.init)
                }
                guard cells.count == 3 else {
                    route = cells[0]
                    continue
                }
                for (values, isValid) in [(cells[1], true), (cells[2], false)] {
                    for value in values {
                        let (bySchema, answer) = try await Self.verdicts(
                            route, cells[0][0], Self.expanded(value), task, api, schemas)
                        guard bySchema != isValid || (answer.status != 400) != isValid else {
                            continue
                        }
                        Issue.record(
                            """
                            \(route[1]) \(cells[0][0]) with \(value): the schema \
                            \(bySchema ? "accepts" : "refuses") it, and the server answers \
                            \(answer.status) \(answer.error?.message.prefix(200) ?? "")
                            """)
                    }
                }
            }
        }
    }

    @Test func `every schema of a request body refuses unknown fields`() throws {
        let schemas = try JSONSchema()
        let bodies = schemas.document["paths"].members.values.flatMap(\.members.values)
            .map { $0["requestBody", "content", "application/json", "schema"] }.filter {
                $0 != .null
            }
        let open = bodies.filter { schemas.resolved($0)["additionalProperties"] != .flag(false) }
        #expect(bodies.count > 15 && open.isEmpty, "\(open)")
    }

    private static func verdicts(
        _ route: [String], _ template: String, _ value: String, _ task: String, _ api: TestAPI,
        _ schemas: JSONSchema
    ) async throws -> (Bool, TestAPI.Answer) {
        let operation = schemas.document["paths", route[1], route[0].lowercased()]
        // `{id}` is always a task's ID, which matches no node, so the evict route removes nobody.
        let path = route[1].replacing("{id}", with: task)
        guard template.hasPrefix("?") else {
            let body = route[2].replacing("%", with: template).replacing("%", with: value)
            let schema = operation["requestBody", "content", "application/json", "schema"]
            return (
                schemas.allows(try JSONValue(body), schema), try await api.ask(.POST, path, body)
            )
        }
        let parameter = operation["parameters"].items.first { "?" + $0["name"].string == template }
        let text = value.filter { !#"["]"#.contains($0) }
        return (
            schemas.allows(try JSONValue(value), parameter?["schema"] ?? .null),
            try await api.ask(.GET, "\(path)\(template)=\(text)")
        )
    }

    private static func expanded(_ value: String) -> String {
        guard let match = value.firstMatch(of: /<(\d+)([*,])([^<>]*)>/) else { return value }
        let parts = Array(repeating: match.3, count: Int(match.1) ?? 0)
        let inner = parts.joined(separator: match.2 == "," ? "," : "")
        return value.replacingCharacters(in: match.range, with: inner)
    }
}
