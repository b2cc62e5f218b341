import Foundation
import TestSupport
import Testing

/// The client reaches real daemons through real ssh, and survives the loss of its node.
@Suite(
    .sharesCore, .timeLimit(.minutes(30)),
    .skipped(for: TestSSH.obstacle))
struct SSHTests {
    @Test func `one ssh session carries the whole API, as the remote user`() async throws {
        try await TestSSH.run { lab in
            try await checkRun(lab)
            try await checkStalledForward(lab)
            try await checkTerminal(lab)
            try await checkUnattendedLogins(lab)
            try await checkJumpHostPrompts(lab)
            for (host, words) in [
                ("bare@one", "Magpie is not installed there"),
                ("stranger@one", "Permission denied"),
                ("127.0.0.1:1", "Connection refused"),
            ] {
                let result = try await lab.run("client -N ssh://\(host) list")
                #expect(result.code == 1 && result.errors.contains(words), "\(result.errors)")
            }
        }
    }

    private func checkRun(_ lab: TestSSH) async throws {
        let output = try await lab.output(
            #"""
            head -c 6M /dev/urandom > data
            echo typed | client -N ssh://two run -i --upload data --download copy \
                sh -c 'cat; cp data copy'
            cmp data copy
            wc -l < "$LAB/logins"
            client list -N ssh://two -o json |
                grep -c "\"submitter\" *: *\"$(grep ^alice "$LAB/passwd" | cut -d: -f3)\""
            client -N ssh://two slurm scontrol ping
            """#)
        #expect(output == "typed\n1\n1\nSlurmctld(primary) at ssh://two is UP")
    }

    /// Checks that a forwarded connection whose receiver stops reading blocks its own sender, but
    /// not 300 other connections.
    private func checkStalledForward(_ lab: TestSSH) async throws {
        let output = try await lab.output(
            #"""
            id=$(client run -d perl -MIO::Socket::INET -e '
                $| = 1; $server = IO::Socket::INET->new(LocalAddr => "127.0.0.1:8000", Listen => 9);
                print "listens\n"; $first = $server->accept; $first->blocking(0);
                vec($set, fileno $first, 1) = 1;
                while (select undef, $ready = $set, undef, 1) {
                    ($sent += syswrite $first, "x" x 65536) < 2e8 or die "no flow control" }
                while ($next = $server->accept) { print $next "hello\n"; close $next }')
            await sh -c "client logs $id | grep -q listens"
            client forward $id 0:8000 > ports 2>&1 &
            await grep -qE ':[0-9]{5}' ports
            port=/dev/tcp/127.0.0.1/$(grep -oE ':[0-9]{5}' ports | head -1 | tr -d :)
            exec 3< $port
            read -rn 1 <&3
            for _ in {1..300}; do read -r line < $port; echo $line; done | grep -c hello
            echo inside | client exec -i $id cat
            kill -KILL $!
            """#)
        #expect(output == "300\ninside")
    }

    private func checkTerminal(_ lab: TestSSH) async throws {
        let script = """
            trap : INT
            client -N ssh://one-new,ssh://two-new run \
                sh -c 'trap "echo caught; exit 7" INT; echo begun; while :; do sleep 0.1; done' ||
                echo "code $?"
            """
        try await TestTerminal.run(lab.words(script)) { terminal in
            for (prompt, answer) in [
                ("(yes/no", "yes\n"), ("password:", "\(lab.password)\n"), ("begun", "\u{3}"),
            ] {
                try await eventually(prompt) { terminal.screen.contains(prompt) }
                try terminal.type(answer)
            }
            // The exit code must have come through the original ssh session, since a second one
            // would have asked for the password again.
            #expect(try await terminal.line(from: "code") == "code 7")
            #expect(terminal.screen.contains("caught") && !terminal.screen.contains("Welcome"))
        }
    }

    /// Checks that a non-interactive login sends no password, and does not retry the jump host once
    /// per node.
    private func checkUnattendedLogins(_ lab: TestSSH) async throws {
        for command in [
            "client -N ssh://one-far,ssh://two-far list", "client -N ssh://one-piped list",
            "client cluster status one-far two-far",
            "DISPLAY=:99 SSH_ASKPASS=/bin/false client -N ssh://one-far list",
        ] {
            let before = try lab.count("closed by authenticating", at: "gate")
            let result = try await lab.run("\(command) 2>&1")
            #expect(result.code == 1 && result.output.contains("could not ask"), "\(result.output)")
            try await eventually("the jump host has seen one login") {
                try lab.count("closed by authenticating", at: "gate") == before + 1
            }
        }
        #expect(try await lab.run("client -N ssh://one-new list").code == 1)
        try await lab.output(
            """
            printf '%s\\n' '#!/bin/sh' 'echo \(lab.password)' > tell; chmod +x tell
            SSH_ASKPASS=$PWD/tell SSH_ASKPASS_REQUIRE=force client -N ssh://one-far,ssh://two-far list
            """)
        #expect(try lab.count("Failed", at: "gate") + lab.count("Failed", at: "one") == 0)
    }

    /// Checks that each command prompts once for the password, unless the answer is wrong.
    private func checkJumpHostPrompts(_ lab: TestSSH) async throws {
        let (list, right) = ("client -N ssh://one-far,ssh://two-far list", "\(lab.password)\n")
        let logins = try lab.count("Accepted", at: "two")
        for (command, answers, code) in [
            (list, [right], 0), (list, ["\u{3}"], 130), (list, ["a\n", "b\n", "c\n"], 1),
            // These hosts have no `sh` on their PATH.
            ("client cluster status one-far two-far", [right], 1),
        ] {
            let script = "trap : INT; \(command) && echo code 0 || echo code $?; exec cat"
            try await TestTerminal.run(lab.words(script)) { terminal in
                let promptCount: @Sendable () -> Int = {
                    terminal.screen.ranges(of: "'s password:").count
                }
                for (index, answer) in answers.enumerated() {
                    try await eventually("a prompt") { promptCount() > index }
                    try terminal.type(answer)
                }
                #expect(try await terminal.line(from: "code ") == "code \(code)")
                #expect(promptCount() == answers.count, "\(terminal.screen)")
                try await lab.awaitEndOfSSH()
            }
        }
        #expect(try lab.count("Failed", at: "gate") == 3)
        #expect(try lab.count("Accepted", at: "two") > logins)
    }

    @Test func `commands go on through another node, and lose or repeat nothing`() async throws {
        try await TestSSH.run { lab in
            let daemon = try #require(await lab.cluster.nodes[1].processID)
            try await lab.output(Self.losingNode(daemon))
            #expect(try await lab.cluster.tasks(seenBy: lab.cluster.nodes[0]).count == 4)
            let absent = try await lab.run("client -N ssh://two list")
            #expect(absent.errors.contains("Connection refused). Is a daemon running there"))
            let detour = try await lab.output(
                """
                export MAGPIE_NODE=ssh://dead,ssh://one
                for _ in 1 2; do client list 2>&1 >/dev/null; done
                """)
            #expect(
                detour
                    == "client: can't reach the node at ssh://dead (it does not answer); using ssh://one"
            )
        }
    }

    /// A script that starts several client commands, and then kills the node that they are
    /// connected to.
    ///
    /// The fallback node is unreachable until all commands have started, so that none connects to
    /// it first.
    private static func losingNode(_ daemon: pid_t) -> String {
        #"""
        export MAGPIE_NODE=ssh://two,ssh://one
        cp "$LAB/config" config
        sed -i '1i Host one\nPort 1\nHost *' "$LAB/config"
        run="client run --cpus 0.1 --memory 64M -v $LAB/shared:/gate"
        gate='until test -e /gate/open; do sleep 0.05; done'
        $run --name plain --download result sh -c "seq 5000; $gate; seq 5001 9999; seq 9999 > result" > plain &
        $run --array 0-1 --chunk 1 --keep-order \
            sh -c "if test \$0 = 0; then seq 5000; else $gate; seq 5001 9999; fi" {} > array &
        $run -i cat < <(seq 5000; await test -e "$LAB/shared/open"; seq 5001 9999) > piped &
        await grep -qx 5000 plain
        client logs -f plain > logs &
        client wait plain &
        $run -p 0:8000 perl -MIO::Socket::INET -e '$| = 1;
            $server = IO::Socket::INET->new(LocalAddr => "127.0.0.1:8000", Listen => 9);
            print "5000\n"; $peer = $server->accept; print $peer "$_\n" for 1..9999' > server 2> ports &
        for file in array piped logs server; do await grep -qx 5000 $file; done
        commands=$(jobs -p)
        cp config "$LAB/config"
        kill -KILL \#(daemon)
        touch "$LAB/shared/open"
        cat < /dev/tcp/127.0.0.1/$(grep -oE ':[0-9]{5}' ports | head -1 | tr -d :) > forwarded
        for command in $commands; do wait $command; done
        for file in plain result array piped logs forwarded; do seq 9999 | cmp - $file; done
        grep -q 'using ssh://one' ports
        """#
    }
}
