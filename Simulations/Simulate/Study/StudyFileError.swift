/// An error in a study file, with its location, cause and remedy.
struct StudyFileError: Error, CustomStringConvertible {
    /// The file.
    var file: String
    /// The line number, from 1; `nil` if the error concerns the whole file.
    var line: Int?
    /// The error text: what is wrong, why, and what is allowed.
    var message: String

    var description: String {
        let place = line.map { "\(file):\($0)" } ?? file
        return "\(place): \(message)"
    }
}
