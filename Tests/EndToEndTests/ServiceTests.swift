import Foundation
import TestSupport
import Testing

/// Runs the systemd unit's command with `/etc/default/magpie`, in a mount namespace that has its
/// own `/var/lib`.
@Suite(.sharesCore, .timeLimit(.minutes(30)), .needsContainers)
struct ServiceTests {
    /// Defines `service`, which starts the unit's command as systemd would, and `stop`.
    private static let prelude = #"""
        mount -t tmpfs tmpfs /etc/default; mount -t tmpfs tmpfs /var/lib; cd /var/lib; mkdir magpie
        command=$(sed -n 's|^ExecStart=/usr/bin/||p' "$UNIT")
        export MAGPIE_NO_TASKS=true MAGPIE_BIND=$ADDRESS
        trap '[ -z "$pid" ] || kill $pid 2>&-' EXIT
        service() {
            : >log
            (set -a; . /etc/default/magpie; STATE_DIRECTORY=/var/lib/magpie; exec $command) >log 2>&1 &
            pid=$!
            await is_ready_or_gone
            grep -q '^ready' log || { pid=; return 1; }
        }
        is_ready_or_gone() { grep -q '^ready' log || ! kill -0 $pid 2>&-; }
        \#(shellAwait)
        stop() { kill $pid; wait $pid; pid=; }
        reach() { client list >/dev/null; daemon token list >/dev/null; }

        """#

    private func run(_ script: String) async throws {
        let unit = URL(fileURLWithPath: #filePath).deletingLastPathComponent()
            .appending(path: "../../Packaging/magpie.service").standardized
        let result = try await Program.run(
            "/usr/bin/unshare", ["--mount", "/bin/bash", "-exc", Self.prelude + script],
            environment: [
                "UNIT": unit.path, "ADDRESS": LoopbackAddresses.draw(1)[0],
                "PATH": Program.folder.path + ":/usr/bin:/bin",
            ])
        #expect(result.code == 0, "\(result.errors.suffix(1_500))")
    }

    @Test(arguments: [#"MAGPIE_DATA_DIR="/var/lib/my node""#, "MAGPIE_CONFIG=/var/lib/conf"])
    func `the service uses the directory that its file names, and commands find it`(line: String)
        async throws
    {
        try await run(
            """
            echo 'data-dir = /var/lib/my node # fast disk' >conf
            printf '%s\\n' '#MAGPIE_DATA_DIR=/old' '\(line)' MAGPIE_LABLE=a=b >/etc/default/magpie
            service; reach; stop
            test -e 'my node/state.sqlite'; test ! -e magpie/state.sqlite
            grep 'MAGPIE_LABLE" is no option' log
            """)
    }

    @Test func `an upgraded service does not bootstrap a second cluster`() async throws {
        try await run(
            """
            : >/etc/default/magpie
            service
            echo MAGPIE_DATA_DIR=/var/lib/new >/etc/default/magpie
            reach; stop; id=$(grep -o 'id=[^ ]*' log | head -1)
            if service; then exit 1; fi
            grep 'holds no node, but /var/lib/magpie does' log; test ! -e new
            cp -a magpie copy; mv magpie new; mv copy magpie
            service; reach; stop
            grep "$id" log; grep '/var/lib/magpie holds another node' log
            """)
    }
}
