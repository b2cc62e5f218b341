import Cluster
import Gossip
import Model

/// A hash of all events and effects in a run, and optionally a readable line for each.
package struct Trace {
    /// The digest of all events and effects so far: equal for equal runs.
    package private(set) var hash = Digest.start
    /// Receives the trace lines; if `nil`, no lines are formatted.
    package var sink: ((String) -> Void)?

    package init() {}

    mutating func note(_ event: NodeEvent, by machine: Machine, at time: Int64) {
        mix(UInt64(bitPattern: time))
        mix(UInt64(machine.index))
        mix(event)
        if let sink {
            sink("\(Trace.seconds(time)) \(machine.name) ← \(Description.of(event))")
        }
    }

    mutating func note(_ effect: NodeEffect, by machine: Machine, at time: Int64) {
        mix(effect)
        if let sink {
            sink("\(Trace.seconds(time)) \(machine.name)   → \(Description.of(effect))")
        }
    }

    /// Records a simulator event that no node receives.
    mutating func note(_ text: @autoclosure () -> String, at time: Int64) {
        mix(UInt64(bitPattern: time))
        if let sink { sink("\(Trace.seconds(time)) ** \(text())") }
    }

    /// Virtual time in seconds, with microseconds.
    package static func seconds(_ nanoseconds: Int64) -> String {
        let micros = nanoseconds / 1_000
        let (whole, part) = micros.quotientAndRemainder(dividingBy: 1_000_000)
        let digits = String(part)
        return "\(whole)." + String(repeating: "0", count: 6 - digits.count) + digits
    }

    // MARK: Hashing

    private mutating func mix(_ event: NodeEvent) {
        switch event {
        case .received(let bytes, _, let channel): mix(bytes, UInt64(channel.rawValue))
        case .streamEnded: mix(20)
        case .stillConnected: mix(132)
        case .guardConfirmed: mix(58)
        case .persisted(let ticket): mix(ticket.value << 8 | 3)
        case .persistFailed(let ticket, _): mix(ticket.value << 8 | 4)
        case .container(let id, let event):
            mix(id)
            mix(code(of: event))
        case .request(let id, _): mix(id.value << 8 | 5)
        case .logRead(let id, _): mix(id.value << 8 | 6)
        case .image: mix(19)
        case .blobs(let event): mix(code(of: event))
        case .measured(let id, _): mix(id.value << 8 | 9)
        case .execAnswered(let id, _): mix(id.value << 8 | 10)
        case .wallClock(let time): mix(UInt64(bitPattern: time.milliseconds))
        case .timeZone(let name, _): mix(Array(name.utf8), 21)
        case .portFound(_, let port): mix(UInt64(port) << 8 | 90)
        case .systemFilesChecked(let missing): mix(UInt64(missing.count) << 8 | 74)
        case .userChecked(_, let mismatch): mix(mismatch == nil ? 205 : 206)
        case .gpusCounted(let count): mix(UInt64(count) << 8 | 207)
        case .posted(let id, let failure): mix(id.value << 9 | (failure == nil ? 0 : 256) | 203)
        case .pressure: mix(7)
        case .housekeeping: mix(68)
        case .gpusRead(let readings): mix(UInt64(readings.count(where: \.isBusy)) << 8 | 201)
        case .faultsChanged(let faults): mix(UInt64(faults.count) << 8 | 202)
        case .moved(let address, _): mix(address.ip, 208)
        case .devicesChanged(let offer): mix(UInt64(offer.devices.count) << 8 | 67)
        case .containersMeasured(let uses): mix(UInt64(uses.count) << 8 | 11)
        case .deadlineReached: mix(8)
        }
    }

    private mutating func mix(_ effect: NodeEffect) {
        switch effect {
        case .send(let bytes, let address, _, let channel):
            mix(address.ip, UInt64(channel.rawValue))
            mix(bytes, 11)
        case .persist(let writes, let ticket):
            mix(ticket.value << 8 | 12)
            for write in writes { mix(write) }
        case .container(let id, let command):
            mix(id)
            mix(code(of: command))
        case .armGuard(let deadline): mix(UInt64(bitPattern: deadline.nanoseconds) << 8 | 16)
        case .readLog(let id, _, _, _): mix(id.value << 8 | 13)
        case .image(let command): mix(code(of: command))
        case .blobs(let command): mix(code(of: command))
        case .logCopy(let id, _):
            mix(id)
            mix(17)
        case .measure(let id, _): mix(id.value << 8 | 18)
        case .execSession(let id, _, _, _): mix(id.value << 8 | 19)
        case .reply(let id, let reply):
            mix(id.value << 8 | 14)
            mix(code(of: reply))
        case .observe(let observation): mix(code(of: observation))
        case .loadTimeZone(let name): mix(Array(name.utf8), 22)
        case .findPort: mix(91)
        case .checkSystemFiles(let paths): mix(UInt64(paths.count) << 8 | 75)
        case .checkUser(let user): mix(UInt64(user.id) << 8 | 208)
        case .post(_, _, let text): mix(Array(text.utf8), 204)
        case .confirmGuard: mix(59)
        case .stop: mix(17)
        case .keepKey(let key): mix(key.bytes, 20)
        }
    }

    private mutating func mix(_ write: DurableWrite) {
        switch write {
        case .put(let space, let key, let value):
            mix(key, UInt64(space.rawValue))
            mix(value, 1)
        case .delete(let space, let key): mix(key, UInt64(space.rawValue) << 8)
        case .deleteRange(let space, let from, let to):
            mix(from, UInt64(space.rawValue) << 16)
            if let to { mix(to, 2) }
        }
    }

    private mutating func mix(_ bytes: [UInt8], _ basis: UInt64) {
        hash = Digest.mix(hash, Digest.of(bytes, basis: basis))
    }

    private mutating func mix(_ id: ContainerID) {
        mix(id.task.value.low)
        mix(id.token.index)
    }

    private mutating func mix(_ word: UInt64) { hash = Digest.mix(hash, word) }

    private func code(of event: ContainerEvent) -> UInt64 {
        switch event {
        case .created: 21
        case .started: 22
        case .exited(let status): UInt64(bitPattern: Int64(status.code)) << 8 | 23
        case .failed(let failure): UInt64(bitPattern: Int64(failure.code)) << 8 | 24
        case .vanished: 25
        case .declined: 29
        case .noted: 26
        case .killed: 20
        case .exitedBeforeStop: 30
        case .pause(.frozen(let since)): UInt64(bitPattern: since.nanoseconds) << 8 | 101
        case .pause(.resumed): 102
        case .pause(.refused): 103
        case .used(let usage): usage.cpuMicroseconds << 8 | 27
        case .stopped(let time): UInt64(bitPattern: time.milliseconds) << 8 | 28
        }
    }

    private func code(of command: ContainerCommand) -> UInt64 {
        switch command {
        case .create: 31
        case .start: 32
        case .signal(let signal): UInt64(bitPattern: Int64(signal)) << 8 | 33
        case .stop(let signal): UInt64(signal ?? 0) << 8 | 37
        case .kill: 34
        case .remove: 35
        case .removeLog: 36
        case .removeLayer: 38
        case .noteEnd: 39
        case .pause: 104
        case .resume: 105
        case .holdSessions: 106
        case .warn: 108
        case .setRequeueRule(let rule): UInt64(rule.rawValue.count) << 8 | 109
        case .setTimeLimit(let limit): UInt64(limit?.nanoseconds ?? 0) << 8 | 107
        }
    }

    private func code(of command: ImageStoreCommand) -> UInt64 {
        switch command {
        case .check(let digest): UInt64(digest.bytes[0]) << 8 | 71
        }
    }

    private func code(of event: BlobEvent) -> UInt64 {
        switch event {
        case .inventory(let trees): UInt64(trees.count) << 8 | 81
        case .stored(let tree): Digest.of(tree.digest.bytes, basis: 82)
        case .lost(let trees): UInt64(trees.count) << 8 | 83
        case .progress(_, let receivedBytes): receivedBytes << 8 | 84
        case .fetched(_, let result): result == .complete ? 85 : 86
        case .usage(let usedBytes, _): usedBytes << 8 | 87
        case .disk(let disk), .roomWanted(let disk): disk.freeBytes << 8 | 91
        case .outputsStored(let id, _): id.token.index << 8 | 88
        case .damaged(let tree): tree.serial << 8 | 104
        case .folderKept(let folder): folder.id.token.index << 8 | 101
        case .snapshotTaken(let id, _): id.value << 8 | 89
        case .checkpointStored(let id, _, _): id.token.index << 8 | 90
        }
    }

    private func code(of command: BlobCommand) -> UInt64 {
        switch command {
        case .fetch(.tree(let digest), let peer), .fetch(.image(let digest), let peer),
            .fetchResult(let digest, let peer):
            Digest.of(digest.bytes, basis: peer.node.value.low)
        case .drop(let trees): trees.reduce(91) { Digest.mix($0, $1.serial) }
        case .exempt(let bytes), .clearCaches(let bytes): bytes << 8 | 96
        case .storeOutputs(let id, _): id.token.index << 8 | 92
        case .snapshot(let id, _, _, _), .lend(let id, _, _, _): id.value << 8 | 93
        case .answerRoom(let mayHaveMore): mayHaveMore ? 105 : 106
        case .dropFolder(let id): id.token.index << 8 | 102
        case .readLog(let id, _, _, _): id.value << 8 | 94
        case .storeCheckpoint(let id, _): id.token.index << 8 | 95
        }
    }

    private func code(of reply: NodeReply) -> UInt64 {
        switch reply {
        case .submitted(let id, let copies): id.value.low ^ UInt64(copies)
        case .accepted: 41
        case .posted(let failure): failure == nil ? 205 : 206
        case .log: 42
        case .usage: 46
        case .nodeUse(let uses, _): UInt64(uses.count) << 8 | 99
        case .useHistory(let series): UInt64(series.samples.count) << 8 | 82
        case .execSession: 47
        case .joined: 43
        case .token: 44
        case .evicted(let nodes): UInt64(nodes.count) << 8 | 48
        case .imageCopies(let copies): UInt64(copies) << 8 | 49
        case .treeCopies(let copies): UInt64(copies) << 8 | 95
        case .usageTotals(let totals): UInt64(totals.count) << 8 | 209
        case .treeHolders(let holders): UInt64(holders.count) << 8 | 96
        case .copyCounts(let counts): UInt64(counts.count) << 8 | 103
        case .allHolders(let holders): UInt64(holders.count) << 8 | 104
        case .stores(let uses): UInt64(uses.count) << 8 | 100
        case .snapshot: 97
        case .canceled(let tasks): UInt64(tasks.count) << 8 | 98
        case .updated(let refusals): UInt64(refusals.count) << 8 | 210
        case .drain(let report): UInt64(report.step?.rawValue ?? 0) << 8 | 99
        case .refused: 45
        }
    }

    private func code(of observation: Observation) -> UInt64 {
        switch observation {
        case .taskChanged(let id): id.value.low ^ 51
        case .memberChanged(let id, _): id.value.low ^ 52
        case .dropped: 53
        case .claimsRequested(let count): UInt64(count) << 8 | 54
        case .claimGranted(let id, let token): id.value.low ^ token.index << 8 ^ 55
        case .claimDenied(let id): id.value.low ^ 56
        case .claimDropped(let id): id.task.value.low ^ id.token.index << 8 ^ 107
        case .preempted(let stop): stop.victim.task.value.low ^ stop.task.value.low << 8 ^ 63
        case .leaseLapsed(let session): session.value ^ 57
        case .leaseExtended(let session, let until):
            session.value ^ UInt64(bitPattern: until.nanoseconds)
        case .lockLeader(let leader): (leader?.value.low ?? 0) ^ 58
        case .votersChanged(let voters): UInt64(voters.count) << 8 | 60
        case .notice: 61
        case .stageEnded(_, let id, let time): id.task.value.low ^ UInt64(time.nanoseconds) ^ 62
        }
    }
}
