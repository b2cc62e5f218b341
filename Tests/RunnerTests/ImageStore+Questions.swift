import Foundation
import Model

@testable import Runner
@testable import Stores

/// Operations that only tests need.
extension ImageStore {
    /// Gives an image a name and saves that to disk, taking the name from any other image.
    ///
    /// - Throws: `.notFound` if the image is not in the store, `.tooLarge` if there are too many
    ///   names.
    func setName(_ name: ImageName, to image: ImageDigest) async throws(ImageError) {
        try await withCatalog { (catalog) throws(ImageError) in try catalog.setName(name, to: image)
        }
    }

    /// Marks an image as used, writing to disk at most once a minute.
    func touch(_ image: ImageDigest) async throws(ImageError) {
        try await withCatalog { $0.touch(image) }
    }

    /// The image with this name, or `nil` if there is none.
    func resolve(_ name: ImageName) -> ImageDigest? {
        lock.withLock { catalog.names[name] }
    }
}

extension ImageStore {
    /// The bytes of an image's manifest.
    ///
    /// - Throws: `.notFound`, or `.corrupt` if the manifest was damaged on disk and has now been
    ///   removed.
    func manifest(_ image: ImageDigest) async throws(ImageError) -> [UInt8] {
        try await perform(on: light) { [self] () throws(ImageError) in
            try blobs.images.verified(image, sizeBytesMax: limits.manifestSizeBytesMax)
        }
    }
}
