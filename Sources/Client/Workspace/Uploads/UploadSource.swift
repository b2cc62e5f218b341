import Model
import Console
import ControlAPI
import FileTrees
import Glibc
import OperatingSystem

/// Reads the values of `--upload`.
enum UploadSource {
    /// Reads `SRC[:DEST]`, where `SRC` is relative to `folder`.
    ///
    /// - Throws: `ClientFailure` if `SRC` cannot be sent or `DEST` is outside `/work`.
    static func parse(_ word: String, in folder: String, project: Project? = nil) throws
        -> PackSource
    {
        func invalid(_ cause: String) -> ClientFailure {
            ClientFailure(run: "--upload \(word.isEmpty ? "''" : word): \(cause)")
        }
        let (source, destination) = split(word, in: folder)
        guard let type = source.type, access(source.path, R_OK) == 0 else {
            throw invalid("cannot read '\(source.text)': \(errorText())")
        }
        guard type == S_IFREG || type == S_IFDIR else {
            throw invalid("not a regular file or folder; to send a stream, use -i and a pipe")
        }
        guard
            let own = source.namesInsideFolder?.joined(separator: "/") ?? source.name
                ?? (destination.isEmpty ? nil : "")
        else { throw invalid("name a destination, as in --upload \(source.text):root") }
        do {
            var place = destination.isEmpty ? "./\(own)" : destination
            if let project, !place.lies(in: TaskFiles.directory) {
                // By default, an upload from inside the project keeps its relative path.
                let inside = project.place(of: source.text)
                place =
                    destination.isEmpty && inside != source.text ? inside : project.place(of: place)
            }
            var target = try TreePath(place)
            let namesFolder =
                target.isRoot || destination == "." || destination.utf8.last == UInt8(ascii: "/")
            if type == S_IFREG, namesFolder, let name = source.name {
                target = try TreePath("\(target)/\(name)")
            }
            return PackSource(path: source.path, destination: target)
        } catch {
            throw invalid(error.description)
        }
    }

    /// Splits `word` at the last colon that follows an existing path, so that file names may
    /// contain colons.
    private static func split(_ word: String, in folder: String) -> (LocalPath, String) {
        let parts = word.fields(separatedBy: ":")
        let splits = (1...parts.count).reversed().map { count in
            (
                LocalPath(parts[..<count].joined(separator: ":"), in: folder),
                parts[count...].joined(separator: ":")
            )
        }
        return splits.first { $0.0.type != nil } ?? splits[min(1, splits.count - 1)]
    }
}
