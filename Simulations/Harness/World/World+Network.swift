import Cluster
import Model
import NodeInspection

/// Simulates the delivery of the packets that nodes send.
extension World {
    func send(
        _ bytes: [UInt8], from machine: Machine, to address: PeerAddress, via channel: Channel
    ) {
        counts.bytes += bytes.count
        spend(1, on: .messagesSent, by: machine)
        spend(bytes.count, on: .bytesSent, by: machine)
        recorded?.append(bytes)
        guard let target = resident(of: address),
            hosts.passes(channel, from: machine.index, to: target.index, at: address, now: now)
        else { return }
        checkRefusal(of: bytes, via: channel, from: machine, to: target)
        let packet = Packet(
            bytes: bytes, sender: machine.index, senderInstance: machine.instance,
            receiverInstance: target.instance)
        let link = network.link(from: machine.index, to: target.index)
        switch channel {
        case .datagram:
            counts.datagrams += 1
            checkSize(bytes, Channel.datagramSizeBytesMax, machine)
            let (first, second) = network.datagram(on: link, at: now)
            if let first { queue.insert(.datagram(packet, to: target.index), at: first) }
            if let second { queue.insert(.datagram(packet, to: target.index), at: second) }
        case .stream:
            counts.frames += 1
            checkSize(bytes, Channel.frameSizeBytesMax, machine)
            // If the target's daemon is down, the connection is refused and the frame is dropped.
            guard target.node != nil else { return }
            if let due = network.send(packet, on: link, at: now) {
                queue.insert(.stream(link), at: due)
            }
        }
    }

    /// The machine that has this address; addresses are 10.x.y.z or 172.x.y.z, and count from 1.
    func resident(of address: PeerAddress) -> Machine? {
        guard address.ip.count == 4, address.ip[0] == 10 || address.ip[0] == 172,
            address.port == World.port
        else { return nil }
        let number = Int(address.ip[1]) << 16 | Int(address.ip[2]) << 8 | Int(address.ip[3])
        if number == machines.count + 1 { return duplicateNode }
        return (1...machines.count).contains(number) ? machines[number - 1] : nil
    }

    private func checkSize(_ bytes: [UInt8], _ most: Int, _ machine: Machine) {
        if bytes.count > most {
            checker.fail("\(machine.name) sent \(bytes.count) bytes; the limit is \(most)", at: now)
        }
    }

    func receive(_ packet: Packet, by machine: Machine, via channel: Channel) {
        if isSafetyPhase, checkpoints.withholdsTable(from: machine.index, at: now),
            PacketInspection.describe(packet.bytes, via: channel).hasPrefix("table")
        {
            return
        }
        spend(1, on: .messagesReceived, by: machine)
        spend(packet.bytes.count, on: .bytesReceived, by: machine)
        var source = place(packet.sender).address
        if let host = hosts.host(packet.sender) { source.ip = host.source }
        tell(machine, .received(packet.bytes, from: source, via: channel))
    }

    func look(at link: Int) {
        switch network.look(at: link, at: now) {
        case .idle:
            break
        case .waiting(let until):
            queue.insert(.stream(link), at: until)
        case .lost(let count):
            trace.note("connection \(linkName(link)) given up with \(count) frames", at: now)
            queue.insert(.stream(link), at: now + 1)
        case .arrived(let packet, let next):
            if let next { queue.insert(.stream(link), at: next) }
            let target = place(network.ends(of: link).to)
            guard packet.receiverInstance == target.instance else {
                // The receiver restarted, and its new instance does not know the connection.
                return
            }
            receive(packet, by: target, via: .stream)
        }
    }

    func linkName(_ link: Int) -> String {
        let ends = network.ends(of: link)
        return "\(place(ends.from).name)→\(place(ends.to).name)"
    }

    /// Delivers some of the frames that a crashed daemon had in flight.
    ///
    /// On each link, a random prefix arrives in order. These frames may interleave with those that
    /// the restarted daemon sends.
    func flushStreams(of machine: Machine) {
        for (link, frames) in network.abandonStreams(from: machine.index) {
            let target = network.ends(of: link).to
            var due = now
            for frame in frames.prefix(random.crashes.index(below: frames.count + 1)) {
                due += random.crashes.nanoseconds(.zero, .milliseconds(150))
                queue.insert(.orphan(frame, to: target), at: due)
            }
        }
    }
}
