import Cluster
import Model

/// Simulates images: each is imported on one machine, and may be needed by tasks on any machine.
extension World {
    /// Performs a node's command on its machine's image store.
    func perform(_ command: ImageStoreCommand, of machine: Machine) {
        let event = machine.images.perform(command)
        let delay = random.disks.nanoseconds(machine.syncMin, machine.syncMax)
        queue.insert(
            .tell(machine.index, instance: machine.instance, .image(event)), at: now + delay)
    }

    /// Schedules an import of every image.
    func importImages() {
        namedImages = []
        for number in library.images.indices {
            queue.insert(.client(.importImage(number)), at: now)
        }
    }

    /// Imports an image on a random machine, retrying until one accepts.
    func importImage(_ number: Int) {
        guard !namedImages.contains(number) else { return }
        queue.insert(.client(.importImage(number)), at: now + 5_000_000_000)
        let machine = machines[clients.random.index(below: machines.count)]
        // Skip a machine that stays down, since other nodes could not fetch the image from it.
        guard machine.node?.isMember == true, !absentees.contains(machine.index) else { return }
        let image = library.images[number]
        machine.images.add(image)
        let author = CatalogAuthor(name: "importer", isRestricted: false)
        ask(
            machine, .nameImage(image.name, image.digest, sizeBytes: 1, by: author),
            for: .nameImage(number))
    }

    /// Once the image's name is durable, makes the import wait for a second copy.
    func imageNamed(_ number: Int, by machine: Machine) {
        namedImages.insert(number)
        queue.insert(.client(.copyImage(number, machine: machine.index)), at: now)
    }

    /// Asks a machine to wait for the second copy of an image.
    func copyImage(_ number: Int, on machine: Machine) {
        guard machine.node?.isMember == true else { return }
        ask(machine, .copyImage(library.images[number].name), for: .copyImage(number))
    }

    /// Checks that at least the reported number of disks hold an imported image and its name.
    func checkCopies(ofImage number: Int, _ copies: Int, by machine: Machine, asked: Int64) {
        // Skip the check if a disk was lost since the request, as it may have held a copy.
        guard asked > lastLoss, copies > 1 else { return }
        let image = library.images[number]
        let others = disks.count {
            $0 !== machine && $0.images.isComplete(image)
                && $0.disk[.images, Array(image.name.storedText.utf8)] != nil
        }
        counts.imageCopies += 1
        guard others + 1 < copies else { return }
        checker.fail(
            "\(machine.name) reported \(copies) copies of \(image.name), but \(others) other "
                + "disks hold it", at: now)
    }

    /// Describes the problem if nodes have the same version of an image name, but
    /// different owners for it.
    var unsettledImageOwners: String? {
        let present = machines.filter { !absentees.contains($0.index) }
        for image in library.images {
            let entries = present.compactMap { $0.node?.image(named: image.name) }
            guard let owned = entries.first(where: { $0.owner != nil }) else { continue }
            if entries.contains(where: {
                ($0.stamp, $0.node) == (owned.stamp, owned.node) && $0 != owned
            }) {
                return "nodes differ about the owner of \(image.name)"
            }
        }
        return nil
    }

    /// Checks that a container is created only from an image that is complete on its machine.
    func checkImage(of spec: TaskSpec, _ id: ContainerID, on machine: Machine) {
        guard let digest = spec.rootfs.imageDigest, let image = library.image(digest),
            !machine.images.isComplete(image)
        else { return }
        checker.fail("\(machine.name) created \(id) from a missing image", at: now)
    }
}
