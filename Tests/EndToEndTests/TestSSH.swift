import Foundation
import Glibc
import TestSupport
import Testing

/// Two nodes behind real `sshd`s on loopback, and a simulated laptop that knows them as `one` and
/// `two`.
///
/// The servers allow one session and no forwarding. Their user `alice` exists only in their mount
/// namespaces; she uses tcsh, and her login script prints text. `bare` is a user without Magpie.
///
/// `one-far` and `two-far` are behind the jump host `gate`, which needs a password. `one-piped`
/// goes through `gate` too, by a silent `ProxyCommand`. Each server logs to `$LAB/NAME.log`.
struct TestSSH: Sendable {
    let cluster: TestCluster
    let password = UUID().uuidString

    static let obstacle =
        TestUser.obstacle
        ?? ["/usr/sbin/sshd", "/usr/bin/ssh", "/usr/bin/tcsh"].first {
            !FileManager.default.isExecutableFile(atPath: $0)
        }
        .map { "\($0) is missing (apt-get install openssh-server tcsh)" }

    private var folder: String { cluster.folder.path }

    static func run(_ body: (TestSSH) async throws -> Void) async throws {
        let id = UInt32.random(in: 300_000_000..<400_000_000)
        let sockets = (0..<2).map { "/tmp/magpie-users-\(id)-\($0).sock" }
        defer { for socket in sockets { unlink(socket) } }
        try await TestCluster.run(
            of: 2, options: ["--user-group", "\(id)"],
            ownOptions: [
                0: ["--user-socket", sockets[0]], 1: ["--user-socket", sockets[1], "--no-tasks"],
            ]
        ) { cluster in
            let lab = TestSSH(cluster: cluster)
            do {
                try await lab.makeUsers(id)
                for (host, socket) in zip(["one", "two"], sockets) {
                    try await lab.serve(host, socket)
                }
                try await lab.serve("gate", "none")
                try await body(lab)
            } catch {
                try? await Task { try await lab.stop() }.value
                throw error
            }
            try await lab.stop()
        }
    }

    /// The command that runs a script on the simulated client machine.
    ///
    /// In the script, `await COMMAND` retries until it succeeds.
    func words(_ script: String) -> [String] {
        [
            "/usr/bin/env", "-i", "-C", "\(folder)/laptop", "HOME=\(folder)/laptop",
            "LAB=\(folder)", "PATH=\(folder)/bin:\(Program.folder.path):/usr/bin:/bin",
            "MAGPIE_NODE=ssh://one", "/bin/bash", "-ec",
            """
            \(shellAwait)
            trap 'kill $(jobs -p) 2>/dev/null || :' EXIT
            \(script)
            """,
        ]
    }

    /// Runs a script on the simulated client machine, without a terminal.
    func run(_ script: String) async throws -> ProgramResult {
        try await Program.run("/usr/bin/setsid", ["--wait"] + words(script))
    }

    /// The output of a script that must succeed.
    @discardableResult
    func output(_ script: String) async throws -> String {
        let result = try await run(script)
        try #require(result.code == 0, "\(script): \(result.output) \(result.errors)")
        return result.output.trimmingCharacters(in: .newlines)
    }

    /// How many lines of a server's log contain `words`.
    func count(_ words: String, at host: String) throws -> Int {
        try String(contentsOfFile: "\(folder)/\(host).log", encoding: .utf8).ranges(of: words).count
    }

    private func makeUsers(_ id: UInt32) async throws {
        mkdir("\(folder)/laptop", 0o755)
        try await output(
            #"""
            cd "$LAB"
            mkdir -p bin alice/.local/lib/magpie/current
            ln -s "$(command -v client)" alice/.local/lib/magpie/current/
            echo 'echo Welcome; echo -n no line end' > alice/.cshrc
            for key in host key; do ssh-keygen -q -t ed25519 -N '' -f $key; done
            echo "lab $(cat host.pub)" > known
            hash=$(perl -e 'print crypt("\#(password)", q($6$salt))')
            grep -E '^(root|sshd):' /etc/passwd > passwd
            echo "alice:$hash:\#(id):\#(id)::$LAB/alice:/usr/bin/tcsh" >> passwd
            echo "bare:*:\#(id + 1):\#(id)::/:/bin/sh" >> passwd
            printf '%s\n' '#!/bin/sh' 'echo $$ >> "$LAB/logins"' \
                'exec /usr/bin/ssh -F "$LAB/config" "$@"' > bin/ssh
            chmod +x bin/ssh
            printf '%s\n' 'Host *-new' 'PubkeyAuthentication no' 'HostKeyAlias new' \
                'Host *-far' 'ProxyJump gate' 'ControlPath ~/none' 'ControlPersist 1' \
                'Host *-piped' 'ProxyCommand ssh -q -W %h:%p gate 2>/dev/null' \
                'Host gate' 'PubkeyAuthentication no' \
                'Host dead' 'ProxyCommand sh -c "cat 3>&1 >/dev/null"' \
                'Host *' 'User alice' "IdentityFile $LAB/key" "UserKnownHostsFile $LAB/known" \
                'HostKeyAlias lab' 'KexAlgorithms curve25519-sha256' 'RequestTTY force' > config
            """#)
    }

    private func serve(_ host: String, _ socket: String) async throws {
        let address = LoopbackAddresses.draw(1)[0]
        try await output(
            #"""
            cd "$LAB"
            at=\#(address)
            printf '%s\n' 'Host \#(host) \#(host)-*' "HostName ${at%:*}" "Port ${at#*:}" >> config
            printf '%s\n' "ListenAddress $at" "HostKey $LAB/host" "PidFile $LAB/\#(host).pid" \
                "AuthorizedKeysFile $LAB/key.pub" 'StrictModes no' 'PermitRootLogin no' \
                'AllowTcpForwarding \#(host == "gate" ? "local" : "no")' \
                'AllowStreamLocalForwarding no' 'MaxSessions 1' \
                'SetEnv MAGPIE_NODE=unix:\#(socket) PATH=/nonexistent' > \#(host).conf
            unshare --mount --propagation private sh -ec '
                mount --bind passwd /etc/passwd; mount -t tmpfs -o mode=755 run /run; mkdir /run/sshd
                if test -d /opt/magpie; then mount -t tmpfs none /opt/magpie; fi
                /usr/sbin/sshd -f "$LAB/\#(host).conf" -E "$LAB/\#(host).log"'
            await test -s \#(host).pid
            """#)
    }

    /// Stops the servers, and expects every ssh process to exit without being killed.
    private func stop() async throws {
        try await output(#"kill $(cat "$LAB"/*.pid)"#)
        try await awaitEndOfSSH(withServers: true)
    }

    func awaitEndOfSSH(withServers: Bool = false) async throws {
        try await eventually("no ssh is left") {
            !Leftovers.find(mentioning: folder, groups: []).contains {
                $0.contains("bin/ssh") && (withServers || !$0.contains("sshd"))
            }
        }
    }
}
