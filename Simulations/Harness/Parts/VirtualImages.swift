import Cluster
import Model

/// The images that exist in a simulation.
struct ImageLibrary {
    /// One image.
    struct Image {
        var name: ImageName
        var digest: ImageDigest
    }

    let images: [Image]

    static let count = 3

    init(seed: UInt64) {
        var random = SeededGenerator(seed: seed)
        images = (0..<ImageLibrary.count).compactMap { index in
            guard let name = ImageName("app-\(index)"),
                let digest = ImageDigest(random.bytes(ImageDigest.sizeBytes))
            else { return nil }
            return Image(name: name, digest: digest)
        }
    }

    func image(_ digest: ImageDigest) -> Image? { images.first { $0.digest == digest } }
}

/// One machine's image store; it survives crashes and reboots, but not a disk loss.
struct VirtualImages {
    private var present: Set<ImageDigest> = []

    mutating func add(_ image: ImageLibrary.Image) { present.insert(image.digest) }

    func isComplete(_ image: ImageLibrary.Image) -> Bool { present.contains(image.digest) }

    func perform(_ command: ImageStoreCommand) -> ImageStoreEvent {
        switch command {
        case .check(let digest): .stock(digest, present.contains(digest) ? .complete : .incomplete)
        }
    }
}
