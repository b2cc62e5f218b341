import Foundation

/// The files that are sent; their content is random, so no store has seen it before.
enum FilesWorkload {
    case large(mebibytes: Int)
    case small(count: Int)

    private static let filesPerFolder = 100

    func write(to folder: String) throws {
        let random = try FileHandle(forReadingFrom: URL(fileURLWithPath: "/dev/urandom"))
        defer { try? random.close() }
        switch self {
        case .large(let mebibytes):
            let url = URL(fileURLWithPath: "\(folder)/large")
            try Data().write(to: url)
            let file = try FileHandle(forWritingTo: url)
            for _ in 0..<mebibytes {
                try file.write(contentsOf: random.readData(ofLength: 1 << 20))
            }
            try file.close()
        case .small(let count):
            for number in 0..<count {
                let parent = "\(folder)/\(number / Self.filesPerFolder)"
                if number.isMultiple(of: Self.filesPerFolder) {
                    try FileManager.default.createDirectory(
                        atPath: parent, withIntermediateDirectories: false)
                }
                // Use only 16 letters, so that the text compresses to about half.
                let text = random.readData(ofLength: 1_024 + number * 997 % 6_144).map {
                    97 + ($0 & 15)
                }
                try Data(text).write(to: URL(fileURLWithPath: "\(parent)/\(number).txt"))
            }
        }
    }
}
