import Foundation
import Glibc
import Model
import Testing

@testable import FileTrees

/// The folders of one day in the model, which go with it.
final class ModelDisks {
    enum Layout {
        case oneDisk
        /// The project is on another file system than the home.
        case otherDisk
        /// The disk has room for only a few old versions; needs root.
        case smallDisk
    }

    let layout: Layout
    let cache, state, home, project: String
    private let top: String
    private let other: String?

    init(_ layout: Layout) throws {
        let temporary = FileManager.default.temporaryDirectory.path
        let top = Files.realPath(try #require(Files.makeUniqueDirectory("\(temporary)/day-")))
        (self.layout, self.top) = (layout, top)
        other =
            layout == .otherDisk
            ? "\(Files.realPath("/dev/shm"))/\(Files.components(top).last ?? "")" : nil
        let disk = other ?? "\(top)/disk"
        (cache, state, home) = ("\(top)/cache", "\(disk)/state", "\(disk)/home")
        project = other == nil ? "\(home)/p" : "\(top)/p"
        try Files.makeDirectory("\(top)/disk")
        if layout == .smallDisk {
            try #require(mount("none", "\(top)/disk", "tmpfs", 0, "size=512k") == 0)
        }
        try Files.makeDirectory(project)
    }

    deinit {
        if layout == .smallDisk { umount2("\(top)/disk", Int32(MNT_DETACH)) }
        Files.remove(top)
        other.map(Files.remove)
    }

    /// Whether the project is on another file system than the journals.
    var areApart: Bool { Files.target(project)?.st_dev != Files.target(home)?.st_dev }
}
