import Foundation
import Model
import TestSupport
import Testing

@testable import Runner

/// Tests with real containers and fake devices of major number 60, which has no driver.
///
/// Opening such a device fails with "No such device" if the cgroup allows it, and with "not
/// permitted" if not.
@Suite(
    .sharesCore, .serialized,
    .needsContainers, .enabled(if: RunnerBench.hasGroups, "mknod needs root"),
    .timeLimit(.minutes(30)))
struct ContainerDeviceTests {
    private static func gpu(_ name: String) -> Device {
        Device(resource: "gpu", name: "nvidia.com/gpu=\(name)")
    }

    /// A script that creates fake devices and a CDI spec like those of nvidia-ctk.
    ///
    /// The spec's fake hook fails under the same conditions as NVIDIA's hook.
    private static let script = #"""
        mkdir cdi; mknod -m 666 nvidiactl c 60 255; mknod -m 666 nvidia0 c 60 0
        mknod -m 660 nvidia1 c 60 1; echo driver >libcuda
        cat >hook <<EOF
        #!/bin/sh -e
        bundle=\$(sed -n 's/.*"bundle": *"\([^"]*\)".*/\1/p')
        root=\$(grep -o '"[^"]*/rootfs"' \$bundle/config.json | head -1 | tr -d '"')
        [ -d "\$root" ]
        [ -z "\$MAGPIE_TASK_ID" ]
        case \$1 in
        update-ldcache) echo updated >\$root/etc/hooked;;
        create-symlinks) while shift && [ \$# != 0 ]; do shift; ln -s \${1%::*} \$root\${1#*::}; done;;
        reset) echo reset >>$PWD/resets;;
        esac
        EOF
        chmod 755 . hook
        node() { echo "{path: /dev/$1, hostPath: $PWD/$1}"; }
        hook() { echo "{hookName: $1, path: $PWD/hook, args: [nvidia-cdi-hook, $2]}"; }
        cat >cdi/nvidia.yaml <<EOF
        ---
        cdiVersion: 0.7.0
        containerEdits:
          deviceNodes: [$(node nvidiactl)]
          env: [NVIDIA_VISIBLE_DEVICES=void]
          hooks:
          - $(hook createContainer 'create-symlinks, --link, "a::/usr/lib/libcuda.so", --link, "b::/dev/by-path"')
          - $(hook createContainer update-ldcache)
          mounts:
          - {hostPath: $PWD/libcuda, containerPath: /usr/lib/libcuda.so.9, options: [ro, nosuid, nodev, rbind, rprivate]}
          - {hostPath: $PWD/libcuda, containerPath: /opt/firmware, options: [ro, bind]}
          - {hostPath: /usr/bin/env, containerPath: /usr/bin/env, options: [ro, bind]}
        devices:
        - {name: "0", containerEdits: {deviceNodes: [$(node nvidia0)]}}
        - name: "1"
          containerEdits:
            {deviceNodes: [$(node nvidia1)], additionalGids: [0, 44], hooks: [$(hook poststop reset)]}
        - {name: GPU-a, containerEdits: {deviceNodes: [$(node nvidia0)]}}
        - {name: GPU-b, containerEdits: {deviceNodes: [$(node nvidia1)]}}
        - {name: all, containerEdits: {deviceNodes: [$(node nvidia0), $(node nvidia1)]}}
        kind: nvidia.com/gpu
        EOF
        """#

    /// A script that creates a CDI spec like those of amd-ctk, with device numbers that are out of
    /// date, as after a reboot.
    private static let amdScript = #"""
        mkdir cdi; mknod -m 660 kfd c 60 9; mknod -m 660 render c 1 5; mknod -m 600 card c 60 2
        node() { echo "{path: /dev/$1, hostPath: $PWD/$1, type: c, major: $2, minor: $3, fileMode: $4, uid: 0, gid: $5}"; }
        cat >cdi/amd.yaml <<EOF
        cdiVersion: 0.6.0
        kind: nvidia.com/gpu
        devices:
        - name: "0"
          containerEdits:
            deviceNodes: [$(node kfd 60 9 432 109), $(node render 1 3 432 109), $(node card 60 2 384 0)]
        EOF
        """#

    private func withGPUs(
        _ script: String = Self.script, _ body: (RunnerBench, _ folder: String) async throws -> Void
    ) async throws {
        let folder = try TemporaryFolder()
        let made = try Programs.run("/bin/sh", ["-ec", "cd '\(folder.path)'\n\(script)"])
        try #require(made.code == 0, "\(made.output)")
        try await RunnerBench.run(with: {
            let catalog = DeviceCatalog(folders: [folder.path + "/cdi"]) { Files.text($0) ?? "" }
            $0.devices = DeviceInventory(catalog, counts: [:])
            $0.capabilitiesAllowed = ["CAP_MKNOD"]
            $0.allowsHostNetwork = true
        }) { try await body($0, folder.path) }
    }

    /// Creates a container with GPUs, and starts it if the creation succeeds.
    private func start(_ spec: TaskSpec, _ gpus: [String], on bench: RunnerBench) async throws
        -> ContainerID
    {
        let id = bench.newID()
        bench.runner.perform(id, .create(spec, devices: gpus.map(Self.gpu)))
        bench.runner.perform(id, .start)
        try await bench.await(id) { $0 == .started || $0.isEnd }
        return id
    }

    @Test func `a task has its own devices and their edits, and no others`() async throws {
        let report = #"""
            cd /dev; mknod other c 60 1 2>&-
            for node in nvidia* other; do
                case $(cat $node 2>&1) in *'No such device'*) echo $node;; *permitted*) echo -$node;; esac
            done
            echo $NVIDIA_VISIBLE_DEVICES $CUDA_VISIBLE_DEVICES $(id -G) $(readlink by-path /usr/lib/libcuda.so)
            cat /opt/firmware /usr/lib/libcuda.so.9 /etc/hooked 2>&-; test -w /opt || echo closed
            """#
        try await withGPUs { bench, folder in
            let plain = TaskSpec(command: ["sh", "-c", report])
            var (mknod, user, userns, mapped) = (plain, plain, plain, plain)
            (mapped.options.network, mapped.account) = (.host, UnixAccount(user: 71, group: 72))
            mknod.options.capabilitiesAdded = ["CAP_MKNOD"]
            user.options.user = "1234:1234"
            userns.options.hasUserNamespace = true
            // An image whose own `/usr/lib` is writable.
            var image = try await bench.inImage(plain, #","Env":["NVIDIA_VISIBLE_DEVICES=all"]"#)
            let arm64 = ["lib/aarch64-linux-gnu", "lib/ld-linux-aarch64.so.1"]
            image.volumes = (["bin", "lib64", "lib/x86_64-linux-gnu"] + arm64)
                .map { VolumeMount(source: "/usr/\($0)", target: "/usr/\($0)", isReadOnly: true) }
                .filter { Files.exists($0.source) }
            image.options.isRootReadOnly = true
            let rows: [(TaskSpec, [String], String)] = [
                (mknod, [], "-other 0"),
                (mknod, ["0"], "nvidia0 nvidiactl -other void 0 b driver"),
                (user, ["1"], "nvidia1 nvidiactl void 1234 44 b driver closed"),
                (mapped, ["0"], "nvidia0 nvidiactl void 0 b driver"),
                (userns, ["0"], "nvidia0 nvidiactl void 0 b driver"),
                (
                    image, ["0", "1"],
                    "nvidia0 nvidia1 nvidiactl void 0 44 b a driver driver updated closed"
                ),
            ]
            for (spec, gpus, expected) in rows {
                let id = try await start(spec, gpus, on: bench)
                let end = try await bench.end(of: id)
                let output = String(decoding: await bench.log(id).flatMap(\.bytes), as: UTF8.self)
                let words = output.split(whereSeparator: \.isWhitespace).joined(separator: " ")
                #expect(words == expected, "\(end)")
                // A task without an image sees the host's driver, so no note may report missing
                // driver files.
                let notes = bench.notes(of: id).joined()
                #expect(!notes.contains("libcuda") && !notes.contains("update-ldcache"))
                // `config.json` holds the task's environment, so other users must not be able to
                // read it.
                let file = try #require(Files.status(bench.paths(id).bundle + "/config.json"))
                #expect(file.st_uid == 0 && file.st_mode & 0o777 == 0o600)
                let copies = Files.status(bench.paths(id).bundle + "/hooks")
                #expect((copies?.st_mode ?? 0) & 0o077 == 0)
            }
            // The GPU resets must have run already, although no container has been removed yet.
            #expect(Files.text(folder + "/resets") == "reset\nreset")
            // A broken driver is the node's fault, not the task's.
            try Files.write(
                Array("#!/bin/sh\necho no driver >&2; exit 1".utf8), to: folder + "/hook")
            let end = try await bench.end(of: start(plain, ["0"], on: bench))
            guard case .declined(let reason) = end else { throw RunnerError("\(end)") }
            #expect(reason.contains("no driver") && !reason.contains("{"), "\(reason)")
        }
    }

    @Test func `a task is told which file of another vendor's spec it lacks`() async throws {
        try await withGPUs(Self.script.replacing("nvidia.com", with: "example.com")) { bench, _ in
            let (id, gpu) = (bench.newID(), Device(resource: "gpu", name: "example.com/gpu=0"))
            bench.runner.perform(id, .create(TaskSpec(command: ["true"]), devices: [gpu]))
            bench.runner.perform(id, .start)
            _ = try await bench.end(of: id)
            #expect(bench.notes(of: id).joined().contains("/usr/lib/libcuda.so.9"))
        }
    }

    @Test(arguments: [false, true])
    func `any user opens the host's device, whatever its owner and the spec's numbers`(
        hasUserNamespace: Bool
    ) async throws {
        let report = """
            cd /dev; cat kfd card 2>&1 | grep -c 'No such device'; head -c 3 render | wc -c; id -G
            """
        try await withGPUs(Self.amdScript) { bench, _ in
            var spec = TaskSpec(command: ["sleep", "300"])
            spec.options.user = "1000:1000"
            spec.options.hasUserNamespace = hasUserNamespace
            let id = try await start(spec, ["0"], on: bench)
            var program = ExecProgram(command: ["sh", "-c", report])
            #expect(try await bench.exec(id, program).output == "2\n3\n1000\n")
            program.user = "7:7"
            #expect(try await bench.exec(id, program).output == "1\n3\n7 109\n")
        }
    }

    @Test func `a device stays taken across restarts, until its last process is gone`() async throws
    {
        try await withGPUs { bench, folder in
            func isDeclined(_ gpu: String) async throws -> Bool {
                let id = try await start(TaskSpec(command: ["true"]), [gpu], on: bench)
                defer { bench.runner.perform(id, .remove) }
                if case .declined = try await bench.end(of: id) { return true }
                return false
            }
            let holder = bench.newID()
            let paths = bench.paths(holder)
            bench.runner.perform(
                holder, .create(TaskSpec(command: ["true"]), devices: [Self.gpu("0")]))
            try await bench.await(holder) { $0 == .created }
            func restart() throws -> [Device]? {
                try bench.restart()
                return bench.runner.recover().first { $0.id == holder }?.devices
            }
            // The driver now lists the GPUs in the other order.
            let file = folder + "/cdi/nvidia.yaml"
            let swapped = try #require(Files.text(file)).replacing(#""0""#, with: "x")
                .replacing(#""1""#, with: "0").replacing("name: x", with: "name: 1")
            try Files.write(Array(swapped.utf8), to: file)
            let record = try #require(Files.read(paths.deviceFile))
            try Files.write([0], to: paths.deviceFile)
            #expect(try restart()?.sorted() == [Self.gpu("0"), Self.gpu("1")])
            try Files.write(record, to: paths.deviceFile)
            #expect(try restart() == [Self.gpu("1")])
            #expect(try await isDeclined("1"))
            #expect(try await !isDeclined("0"))
            // Simulate a process that is stuck in the GPU driver: it stays in the container's
            // cgroup after the kill.
            let survivor = try Invocation(helper: "/bin/sleep", ["300"]).start()
            defer { survivor.stop() }
            let hierarchy = Cgroups.root + (bench.cgroups.isUnified ? "" : "/pids")
            try Files.write(
                Array("\(survivor.id)".utf8), to: "\(hierarchy)\(paths.group)/cgroup.procs")
            bench.runner.perform(holder, .kill)
            _ = try await bench.end(of: holder)
            bench.runner.perform(holder, .remove)
            #expect(try await isDeclined("1"))
            kill(survivor.id, SIGKILL)
            try await eventually("the holder is removed") { !Files.exists(paths.bundle) }
            #expect(try await !isDeclined("1"))
        }
    }
}
