import ControlAPI
import Foundation
import TestSupport
import Testing

/// Files and logs in clusters whose nodes share no folder with the user, and fail one by one.
@Suite(.sharesCore, .needsContainers, .timeLimit(.minutes(30)))
struct FileLossTests {
    @Test(.slow) func `a C project is built remotely, and losing a node loses no files or logs`()
        async throws
    {
        try await Checkout.withScratchDirectory { home in
            let network = try await TestNetwork.make(of: 4, hiding: home)
            do {
                try await TestCluster.run(
                    of: 4, options: TestCluster.shortLease,
                    ownOptions: [0: ["--no-tasks"], 3: ["--label", "role=worker"]],
                    network: network
                ) { cluster in
                    var shell = UserShell(folder: home, node: cluster.nodes[0])
                    shell.variables["CHECKOUTS"] = Program.folder.path + "/../../checkouts"
                    try await buildTwice(shell)
                    try await loseNodes(cluster, shell)
                }
            } catch {
                await network.remove()
                throw error
            }
            await network.remove()
        }
    }

    /// A sample project: the llhttp HTTP parser with a main program, plus BoringSSL's sources.
    private static let project = #"""
        cp -R "$CHECKOUTS/swift-nio/Sources/CNIOLLHTTP" llhttp
        cp -R "$CHECKOUTS/swift-nio-ssl/Sources/CNIOBoringSSL" boringssl
        chmod -R u+w .
        cat >main.c <<'END'
        #include <stdio.h>
        #include <string.h>
        #include "c_nio_llhttp.h"
        int main(int count, char **words) {
            llhttp_t parser;
            llhttp_settings_t settings;
            c_nio_llhttp_settings_init(&settings);
            c_nio_llhttp_init(&parser, HTTP_REQUEST, &settings);
            if (c_nio_llhttp_execute(&parser, words[1], strlen(words[1])) != HPE_OK) return 1;
            printf("first %s\n", c_nio_llhttp_method_name(parser.method));
        }
        END
        cat >Makefile <<'END'
        CPPFLAGS = -Illhttp/include
        method: main.o $(patsubst %.c,%.o,$(wildcard llhttp/*.c)) ; $(CC) -o $@ $^
        test: method ; ./method 'PUT / HTTP/1.1' && test ! -e secret.env
        END
        printf '%s\n' '*.o' /method '*.env' >.gitignore
        echo password >secret.env
        """#

    private func buildTwice(_ shell: UserShell) async throws {
        try await shell.run(FileLossTests.project)
        let treeBytes = try #require(Int(try await shell.run("du -sb . | cut -f1")))
        try await shell.run(
            #"""
            client run --here make
            [ "$(./method 'PATCH / HTTP/1.1')" = 'first PATCH' ]
            """#)
        let first = try await shell.node.receivedBytes(from: "client")
        try await shell.run(
            #"""
            sed -i s/first/second/ main.c
            client run --here make test >"$OWN/output"
            grep -x 'second PUT' "$OWN/output"
            [ "$(./method 'PATCH / HTTP/1.1')" = 'second PATCH' ]
            [ -z "$(find . -name '*.task*')" ]
            """#)
        let second = try await shell.node.receivedBytes(from: "client") - first
        #expect(first > treeBytes / 20)
        #expect(second > 0 && second < treeBytes / 100, "the tree has \(treeBytes) bytes")
    }

    private func loseNodes(_ cluster: TestCluster, _ shell: UserShell) async throws {
        let (submitter, worker) = (cluster.nodes[0], cluster.nodes[3])
        let others = Array(cluster.nodes[1...2])
        // The first task fills the worker, so the second starts only after node 0 has died.
        let id = try await shell.run(
            #"""
            place='--constraint role=worker --cpus 2'
            client run -d $place sh -c 'echo up; exec sleep 600' >blocker
            await logged "$(cat blocker)" up
            head -c 3000000 /dev/urandom >input
            client run -d $place --upload input sh -c 'seq 170000; tac input >output'
            """#)
        await submitter.kill()
        try await shell.through(others[0]).run(
            "client cancel $(cat blocker); client wait \(id)")
        await worker.kill()
        #expect(try await others[0].status(of: id).node == worker.name)
        let outputs = try #require(try await others[0].status(of: id).outputs)
        let holder = try #require(others.first { $0.stores(outputs.files) })
        let last = try #require(others.first { $0.name != holder.name })
        let check = #"""
            rm -rf results
            client cp \#(id): results/
            tac input | cmp - results/output
            client logs \#(id) >log
            seq 170000 | cmp - log
            """#
        for node in [last, holder] { try await shell.through(node).run(check) }

        try await eventually("both remaining nodes have the files and the log") {
            others.allSatisfy { $0.stores(outputs.files) && $0.stores(outputs.log) }
        }
        await holder.kill()
        try await shell.through(last).run(check)
        #expect(try await last.status(of: id).outputs?.lost == false)
    }

    @Test func `lost inputs fail their task, and lost outputs are reported`() async throws {
        try await TestCluster.run(of: 1, options: TestCluster.shortLease) { cluster in
            let node = cluster.nodes[0]
            let shell = UserShell(folder: cluster.folder.appendingPathComponent("user"), node: node)
            let ended = try await shell.run(
                #"""
                echo in >input
                client run -d --upload input cp input output >ended
                client wait $(cat ended) >/dev/null
                client run -d --constraint role=worker --upload input true >queued
                cat ended
                """#)
            await node.stop()
            try FileManager.default.removeItem(
                at: node.dataDirectory.appendingPathComponent("blobs"))
            try await node.start(["start", "--label", "role=worker"])
            #expect(try await node.status(of: ended).outputs?.lost == true)
            try await shell.run(
                #"""
                exits 1 client cp $(cat ended): results/
                said lost
                client status $(cat ended) | grep -i lost
                exits 125 client wait $(cat queued)
                client status $(cat queued) | grep -i 'input files'
                """#)
        }
    }
}
