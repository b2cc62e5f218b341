import Model
import Testing
import TreeFixtures

@testable import FileTrees

/// The ranks' checkpoint folders merge as if they were on a shared disk.
@Suite struct SharedFolderTests {
    /// Simulated ranks with in-memory folders and a common clock, and the result of their last
    /// checkpoint round.
    private final class Ranks {
        private struct File {
            var text: String
            var time: Int64
        }

        private let blobs = MemoryBlobs()
        private let start: [String: File]
        private var folders: [[String: File]]
        private var moves: [[FolderMove]]
        private var last: (listing: FileListing, memory: SharedFolder.Memory)?
        private var now: Int64 = 100_000_000_000
        var outside: [Int: Set<TreePath>] = [:]
        private(set) var shared = SharedFolder(after: nil)

        init(_ count: Int, restoring files: [String: String] = [:]) {
            start = files.mapValues { File(text: $0, time: 1) }
            folders = Array(repeating: start, count: count)
            moves = Array(repeating: [], count: count)
        }

        func wait(seconds: Int64 = 10) { now += seconds * 1_000_000_000 }

        func write(_ rank: Int, _ path: String, _ text: String?) {
            now += 1_000
            folders[rank][path] = text.map { File(text: $0, time: now) }
        }

        func move(_ rank: Int, _ source: String, to destination: String?) throws {
            now += 1_000
            let move = FolderMove(
                number: UInt64(moves[rank].count + 1), source: try TreePath(source),
                destination: try destination.map { try TreePath($0) }, nanoseconds: now)
            moves[rank].append(move)
            folders[rank] = Dictionary(
                uniqueKeysWithValues: try folders[rank].compactMap { path, file in
                    move.place(of: try TreePath(path)).map { ("\($0)", file) }
                })
        }

        /// Forgets the source path of a rank's last rename, as happens when its daemon restarts.
        func forgetSource(_ rank: Int) throws {
            let last = moves[rank].count - 1
            moves[rank][last].source = try #require(moves[rank][last].destination)
        }

        /// Runs a checkpoint round, and returns its files as "path=text".
        func round() throws -> [String] {
            shared = SharedFolder(after: last)
            for rank in folders.indices {
                let tree = try part(of: rank).write(into: blobs)
                try shared.add(try RankPart(tree.digest, from: blobs), of: rank, from: blobs)
            }
            shared.finish { _ in true }
            let listing = try FileListing(shared.listing.write(into: blobs).digest, from: blobs)
            if shared.obstacle == nil {
                last = (listing, try SharedFolder.Memory(decoding: shared.memory.encoded))
            }
            var reader = ItemReader(blobs)
            return try listing.items.filter { $0.value.entry.kind == .file }.map {
                "\($0.key)=\(String(decoding: try reader.content(of: $0.value), as: UTF8.self))"
            }.sorted()
        }

        private func part(of rank: Int) throws -> RankPart {
            var notes = RankPart.Notes()
            notes.initial = try listing(start).items.mapValues { EntryVersion($0.entry) }
            (notes.moves, notes.outside) = (moves[rank], outside[rank] ?? [])
            var listing = try listing(folders[rank])
            for (path, item) in listing.items
            where rank > 0 && item.entry.kind == .file
                && notes.initial?[path] == EntryVersion(item.entry)
            {
                listing.items[path] = nil
                notes.omitted.insert(path)
            }
            return RankPart(listing, notes)
        }

        private func listing(_ files: [String: File]) throws -> FileListing {
            var listing = FileListing()
            for (name, file) in files {
                let path = try TreePath(name)
                try listing.add(Array(file.text.utf8), at: path, into: blobs)
                listing.items[path]?.entry.modifiedNanoseconds = file.time
            }
            return try FileListing(listing.write(into: blobs).digest, from: blobs)
        }
    }

    @Test func `a restored copy of another rank's old shard never wins`() throws {
        let ranks = Ranks(2, restoring: ["c/s0": "old", "c/s1": "old", "c/config": "same"])
        _ = try ranks.round()
        #expect(!ranks.shared.hasChanges && ranks.shared.writers.isEmpty)
        for step in ["1", "2"] {
            // The program numbers its ranks differently from Magpie: the second node writes shard
            // 0.
            ranks.write(1, "c/s0", step)
            ranks.write(0, "c/s1", step)
            #expect(try ranks.round() == ["c/config=same", "c/s0=\(step)", "c/s1=\(step)"])
            #expect(ranks.shared.conflict == nil && ranks.shared.writers == [0, 1])
        }
    }

    @Test func `the lower rank wins a path within a round, and the later round otherwise`() throws {
        let ranks = Ranks(3)
        for rank in 0..<3 { ranks.write(rank, "c/same", "x") }
        #expect(try ranks.round() == ["c/same=x"] && ranks.shared.conflict == nil)
        for rank in [1, 2] { ranks.write(rank, "c/last", "\(rank)") }
        #expect(try ranks.round() == ["c/last=1", "c/same=x"])
        #expect(ranks.shared.conflict?.description == "c/last")
        ranks.write(2, "c/last", "again")
        #expect(try ranks.round() == ["c/last=again", "c/same=x"] && ranks.shared.conflict == nil)
    }

    @Test func `a removed file is dropped, unless another rank has just written it`() throws {
        let ranks = Ranks(2, restoring: ["c/a": "0", "c/b": "0", "c/c": "0"])
        ranks.write(1, "c/a", nil)
        ranks.write(0, "c/b", nil)
        ranks.write(1, "c/b", "1")
        #expect(try ranks.round() == ["c/b=1", "c/c=0"])
        #expect(try ranks.round() == ["c/b=1", "c/c=0"] && !ranks.shared.hasChanges)
    }

    @Test(arguments: [true, false], [0, 1])
    func `a rank that removes a folder removes all ranks' older files`(
        hasRounds: Bool, remover: Int
    ) throws {
        let ranks = Ranks(2, restoring: ["c/0/s0": "0", "c/0/s1": "0"])
        for step in 1...3 {
            for rank in 0..<2 { ranks.write(rank, "c/\(step)/s\(rank)", "\(step)") }
            try ranks.move(remover, "c/\(step - 1)", to: nil)
            if hasRounds { _ = try ranks.round() }
            ranks.wait()
        }
        #expect(try ranks.round() == ["c/3/s0=3", "c/3/s1=3"])
    }

    @Test func `a folder that is cleared and filled again keeps the new files of all`() throws {
        let ranks = Ranks(2, restoring: ["c/last/gone": "0"])
        // Rank 0 removes the folder, but that removal is detected only after rank 1 has written a
        // new file into the folder.
        ranks.write(1, "c/last/s1", "1")
        ranks.wait()
        try ranks.move(0, "c/last", to: nil)
        ranks.write(0, "c/last/s0", "1")
        #expect(try ranks.round() == ["c/last/s0=1", "c/last/s1=1"])
    }

    @Test(arguments: [[0], [1], [0, 1]], [true, false])
    func `a rename moves the files of all ranks`(renamers: [Int], isReadBefore: Bool) throws {
        let ranks = Ranks(2, restoring: ["c/last/s0": "0", "c/last/s1": "0"])
        for step in 1...3 {
            for rank in 0..<2 { ranks.write(rank, "c/tmp/s\(rank)", "\(step)") }
            if isReadBefore { _ = try ranks.round() }
            for rank in renamers {
                if step > 1 { try ranks.move(rank, "c/old", to: nil) }
                try ranks.move(rank, "c/last", to: "c/old")
                try ranks.move(rank, "c/tmp", to: "c/last")
            }
            let expected = [("last", step), ("old", step - 1)].flatMap { name, step in
                (0..<2).map { "c/\(name)/s\($0)=\(step)" }
            }
            #expect(try ranks.round() == expected)
            ranks.wait()
        }
    }

    @Test func `of several saves in one round the last is whole`() throws {
        let ranks = Ranks(2)
        for step in 1...2 {
            ranks.wait()
            for rank in 0..<2 { ranks.write(rank, "c/tmp/s\(rank)", "\(step)") }
            try ranks.move(0, "c/tmp", to: "c/\(step)")
        }
        #expect(try ranks.round() == ["c/1/s0=1", "c/2/s0=2", "c/2/s1=2"])
        #expect(try ranks.shared.incomplete == TreePath("c/1"))
        for step in 3...4 {
            ranks.wait()
            for rank in 0..<2 { ranks.write(rank, "c/tmp\(step)/s\(rank)", "\(step)") }
            try ranks.move(0, "c/tmp\(step)", to: "c/\(step)")
        }
        #expect(try ranks.round().count == 7 && ranks.shared.incomplete == nil)
    }

    @Test func `a shard of the next save does not go with the last rename`() throws {
        let ranks = Ranks(2)
        for rank in 0..<2 { ranks.write(rank, "c/tmp/s\(rank)", "1") }
        try ranks.move(0, "c/tmp", to: "c/1")
        ranks.wait()
        ranks.write(1, "c/tmp/s1", "2")
        _ = try ranks.round()
        #expect(
            ranks.shared.obstacle == .overtaken(try TreePath("c/tmp/s1"), writer: 1, renamer: 0))
        ranks.write(0, "c/tmp/s0", "2")
        try ranks.move(0, "c/tmp", to: "c/2")
        #expect(try ranks.round().suffix(2) == ["c/2/s0=2", "c/2/s1=2"])
        #expect(ranks.shared.obstacle == nil)
    }

    @Test func `after a rename that was not seen, no round counts until the next rename`() throws {
        let ranks = Ranks(2)
        for rank in 0..<2 { ranks.write(rank, "c/tmp/s\(rank)", "1") }
        try ranks.move(0, "c/tmp", to: "c/1")
        try ranks.forgetSource(0)
        _ = try ranks.round()
        #expect(ranks.shared.obstacle == .unseenRename(to: try TreePath("c/1"), renamer: 0))
        for rank in 0..<2 { ranks.write(rank, "c/tmp/s\(rank)", "2") }
        try ranks.move(0, "c/tmp", to: "c/2")
        #expect(try ranks.round().suffix(2) == ["c/2/s0=2", "c/2/s1=2"])
        #expect(ranks.shared.obstacle == nil)
    }

    @Test func `a folder that is moved in without another rank's files is no checkpoint`() throws {
        let ranks = Ranks(2)
        ranks.write(0, "tmp/s0", "1")
        try ranks.move(0, "tmp", to: "c/1")
        #expect(try ranks.round() == ["c/1/s0=1"] && ranks.shared.obstacle == nil)
        ranks.write(0, "tmp/s0", "2")
        ranks.outside[1] = [try TreePath("tmp")]
        try ranks.move(0, "tmp", to: "c/2")
        _ = try ranks.round()
        #expect(ranks.shared.obstacle == .movedIn(try TreePath("tmp"), writer: 1))
    }

    @Test func `a file that takes a folder's place leaves a valid tree`() throws {
        let ranks = Ranks(2)
        ranks.write(1, "c/x/inner", "1")
        _ = try ranks.round()
        ranks.write(0, "c/x", "file")
        #expect(try ranks.round() == ["c/x=file"])
    }
}
