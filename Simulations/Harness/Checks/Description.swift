import Cluster
import Gossip
import Model
import NodeInspection

/// Formats events and effects as one line each, for traces.
enum Description {
    static func of(_ event: NodeEvent) -> String {
        switch event {
        case .received(let bytes, let source, let channel):
            "received \(size(bytes)) from \(name(source)) \(name(channel)): \(packet(bytes, channel))"
        case .streamEnded(let member): "stream with \(member) ended"
        case .stillConnected(let address): "still connected to \(address)"
        case .persisted(let ticket): "persisted \(ticket.value)"
        case .persistFailed(let ticket, let reason): "persist \(ticket.value) failed: \(reason)"
        case .container(let id, let event): "container \(id) \(of(event))"
        case .request(let id, let request): "request \(id.value) \(of(request))"
        case .logRead(let id, let chunk): "log read \(id.value) \(chunk == nil ? "nothing" : "")"
        case .image(let event): "image store \(of(event))"
        case .blobs(let event): "blob store \(of(event))"
        case .measured(let id, _): "measured \(id.value)"
        case .execAnswered(let id, _): "called \(id.value)"
        case .wallClock(let time): "wall clock \(time.milliseconds)"
        case .gpusRead(let readings): "busy GPUs: \(readings.filter(\.isBusy).map(\.device.name))"
        case .moved(let address, _): "moved to \(address)"
        case .faultsChanged(let faults): "the machine's faults changed to \(faults.map(\.kind))"
        case .devicesChanged(let offer): "devices changed to \(offer.devices.map(\.name))"
        case .containersMeasured(let uses): "\(uses.count) containers measured"
        case .pressure(let pressure): "pressure, disk full: \(pressure.isDiskFull)"
        case .housekeeping: "housekeeping"
        case .timeZone(let name, let rules): "time zone \(name)\(rules == nil ? " is missing" : "")"
        case .posted(let id, let failure): "message \(id.value): \(failure?.cause ?? "accepted")"
        case .portFound(let id, let port): "port \(port) found for \(id)"
        case .systemFilesChecked(let missing): "system files checked, missing: \(missing)"
        case .userChecked(let user, let mismatch): "\(user.name) is \(mismatch?.holder ?? "right")"
        case .gpusCounted(let count): "\(count) GPUs counted"
        case .guardConfirmed: "guard confirmed"
        case .deadlineReached: "deadline"
        }
    }

    static func of(_ effect: NodeEffect) -> String {
        switch effect {
        case .send(let bytes, let target, _, let channel):
            "send \(size(bytes)) to \(name(target)) \(name(channel)): \(packet(bytes, channel))"
        case .persist(let writes, let ticket):
            "persist \(ticket.value): \(writes.map(of).joined(separator: ", "))"
        case .container(let id, let command): "container \(id) \(of(command))"
        case .armGuard(let deadline): "guard until \(deadline.nanoseconds)"
        case .confirmGuard: "confirm guard"
        case .readLog(let id, let container, _, _): "read log \(id.value) of \(container)"
        case .image(let command): "image store \(of(command))"
        case .blobs(let command): "blob store \(of(command))"
        case .logCopy(let id, let command): "copy of the log of \(id): \(of(command))"
        case .measure(let id, let container): "measure \(id.value) of \(container)"
        case .execSession(let id, let container, _, _): "call \(id.value) to \(container)"
        case .reply(let id, let reply): "reply \(id.value) \(of(reply))"
        case .observe(let observation): "observe \(observation)"
        case .loadTimeZone(let name): "load time zone \(name)"
        case .post(let id, _, let text): "post message \(id.value): \(text.debugDescription)"
        case .findPort(let id): "find a port for \(id)"
        case .checkSystemFiles(let paths): "check system files \(paths)"
        case .checkUser(let user): "check the user \(user.name)"
        case .stop(let reason): "stop: \(reason)"
        case .keepKey(let key): "keep key \(key.id)"
        }
    }

    private static func of(_ command: LogCopyCommand) -> String {
        switch command {
        case .keep(let chunk): "keep up to \(chunk.next.segment)-\(chunk.next.offset)"
        case .read(let id, _): "read \(id.value)"
        case .remove: "remove"
        }
    }

    private static func of(_ write: DurableWrite) -> String {
        switch write {
        case .put(let space, let key, let value):
            "\(space)[\(hexadecimal(key))] = \(value.count) B"
        case .delete(let space, let key): "\(space)[\(hexadecimal(key))] deleted"
        case .deleteRange(let space, let from, let to):
            "\(space)[\(hexadecimal(from))..<\(to.map(hexadecimal) ?? "")] deleted"
        }
    }

    private static func of(_ event: ImageStoreEvent) -> String {
        switch event {
        case .stock(let digest, .complete): "has \(digest.short)"
        case .stock(let digest, .incomplete): "lacks \(digest.short)"
        case .dropped(let digest): "dropped \(digest.short)"
        }
    }

    private static func of(_ command: ImageStoreCommand) -> String {
        switch command {
        case .check(let digest): "check \(digest.short)"
        }
    }

    private static func of(_ event: BlobEvent) -> String {
        switch event {
        case .inventory(let trees): "holds \(names(trees.map(\.digest)))"
        case .stored(let tree): "stored \(tree.digest.short), serial \(tree.serial)"
        case .lost(let trees): "lost \(names(trees))"
        case .progress(let root, let bytes): "received \(bytes) B of \(name(root))"
        case .fetched(let root, let result): "fetched \(name(root)): \(result)"
        case .usage(let used, let budget): "uses \(used) of \(budget) B"
        case .disk(let disk): "has \(disk.freeBytes) B free, and a floor of \(disk.floorBytes)"
        case .roomWanted(let disk): "wants room, with \(disk.freeBytes) B free"
        case .outputsStored(let id, let outputs):
            "stored outputs of \(id): \(names(outputs.trees.map(\.digest))) \(outputs.failure ?? "")"
        case .damaged(let tree): "keeps the sound blobs of \(tree.digest.short)"
        case .folderKept(let folder): "keeps the folder of \(folder.id), \(folder.sizeBytes) B"
        case .snapshotTaken(let id, let result):
            "took snapshot \(id.value): \(result.map(\.digest.short))"
        case .checkpointStored(let id, let request, .stored(let tree)):
            "stored checkpoint of \(id), \(request.occasion), \(request.step): \(tree.digest.short)"
        case .checkpointStored(let id, let request, let result):
            "no new checkpoint of \(id), \(request.occasion), \(request.step): \(result)"
        }
    }

    private static func of(_ command: BlobCommand) -> String {
        switch command {
        case .fetch(let root, let peer): "fetch \(name(root)) from \(name(peer.address))"
        case .fetchResult(let tree, let peer):
            "fetch result \(tree.short) from \(name(peer.address))"
        case .exempt(let bytes): "exempt \(bytes) B"
        case .clearCaches: "clear caches"
        case .answerRoom(let mayHaveMore): mayHaveMore ? "may have more room" : "has no more room"
        case .drop(let trees): "drop \(names(trees.map(\.digest)))"
        case .storeOutputs(let id, _): "store outputs of \(id)"
        case .storeCheckpoint(let id, let request): "store checkpoint of \(id), \(request.occasion)"
        case .snapshot(let id, let container, _, _): "snapshot \(id.value) of \(container)"
        case .lend(let id, let container, _, _): "lend \(id.value) of \(container)"
        case .dropFolder(let id): "drop the folder of \(id)"
        case .readLog(let id, _, let tree, _): "read log \(id.value) from \(tree.short)"
        }
    }

    private static func name(_ root: BlobRoot) -> String {
        switch root {
        case .image(let digest): "image \(digest.short)"
        case .tree(let digest): "tree \(digest.short)"
        }
    }

    private static func names(_ trees: [BlobDigest]) -> String {
        "[\(trees.map(\.short).joined(separator: " "))]"
    }

    private static func of(_ event: ContainerEvent) -> String {
        switch event {
        case .created: "created"
        case .started: "started"
        case .exited(let status): "exited \(status.code)"
        case .failed(let failure): "failed \(failure.code): \(failure.message)"
        case .noted(let text): "noted: \(text)"
        case .used: "used"
        case .exitedBeforeStop: "exited before its stop"
        case .killed(let cause): "killed: \(cause)"
        case .stopped(let time): "stopped at \(time)"
        case .pause(let news): "\(news)"
        case .vanished: "vanished"
        case .declined: "declined"
        }
    }

    private static func of(_ command: ContainerCommand) -> String {
        if case .create(let spec, _) = command {
            return "create \(spec.command.joined(separator: " "))"
                + (spec.chunk.map { ", chunk \($0.number) of \($0.array)" } ?? "")
        }
        return "\(command)"
    }

    private static func of(_ request: NodeRequest) -> String {
        switch request {
        case .submit(let spec, let id, let ack):
            "submit \(id.map(\.description) ?? "") \(spec.command.joined(separator: " ")), "
                + "\(spec.restart), \(spec.onPartition), ack \(ack)"
                + (spec.files.map { ", inputs \($0.inputs?.digest.short ?? "none")" } ?? "")
                + role(of: spec)
        case .schedule(.add(let spec, let id, _, _)):
            "add schedule \(id.map(\.description) ?? "") \(spec.command.joined(separator: " ")), "
                + (spec.schedule.map { "\($0.cron), \($0.overlap)" } ?? "")
        case .join: "join"
        case .rotateKey: "rotate key"
        default: "\(request)"
        }
    }

    private static func role(of spec: TaskSpec) -> String {
        let array = spec.array.map {
            ", array \($0.indices) in \($0.chunkCount) chunks, \($0.parallelMax) at once, "
                + "\($0.failuresMax) failures"
        }
        let parents = spec.dependencies.map {
            ", after \($0.condition) of \($0.parent)\($0.upload == nil ? "" : " with its outputs")"
        }
        return (array ?? "") + parents.joined()
    }

    private static func of(_ reply: NodeReply) -> String {
        switch reply {
        case .submitted(let id, let copies): "submitted \(id), \(copies) copies"
        case .token: "token"
        case .nodeUse(let uses, _): "use of \(uses.count) nodes"
        case .useHistory(let series): "history of \(series.samples.count) samples"
        case .refused(let refusal): "refused (\(refusal.code)): \(refusal.message)"
        case .accepted, .log, .usage, .execSession, .joined, .evicted, .imageCopies, .treeCopies,
            .treeHolders, .copyCounts, .allHolders, .stores, .snapshot, .canceled, .updated, .drain,
            .posted, .usageTotals:
            "\(reply)"
        }
    }

    private static func size(_ bytes: [UInt8]) -> String { "\(bytes.count) B" }
    private static func name(_ channel: Channel) -> String { channel == .stream ? "tcp" : "udp" }

    private static func name(_ address: PeerAddress) -> String {
        guard address.ip.count == 4 else { return address.description }
        return "n\(Int(address.ip[1]) << 16 | Int(address.ip[2]) << 8 | Int(address.ip[3]))"
    }

    private static func packet(_ bytes: [UInt8], _ channel: Channel) -> String {
        String(PacketInspection.describe(bytes, via: channel).prefix(700))
    }

    private static func hexadecimal(_ bytes: [UInt8]) -> String {
        bytes.map { byte in
            let digits = String(byte, radix: 16)
            return digits.count == 1 ? "0" + digits : digits
        }.joined()
    }
}
