package import Model

/// The option that mounts data sets in a task.
extension SpecView {
    static let dataOptions: [TaskOption] = [
        TaskOption(
            "data", .init("data", value: "name[:path]"), view: \.data, spec: \.data,
            type: OptionType.list(of: .dataMount).accepting("maxItems", DataMount.countMax),
            help: "Show a data set of the cluster at PATH (default: its name), in place of a local "
                + "folder there. NAME@VERSION picks an earlier version. What the task writes there "
                + "does not come back. See 'client data'.",
            apiHelp: "Data sets to mount, each as NAME[@VERSION][:PATH]. PATH is absolute, or else "
                + "relative to /work; its default is NAME. A task is shown with the versions that "
                + "it has. It also gets /work.")
    ]

    /// Checks the data set mounts, which must not hide the task's other mounts.
    func checkData(in spec: TaskSpec) throws(InvalidInput) {
        guard spec.data.count <= DataMount.countMax else {
            throw InvalidInput(field: "data", "a task may have \(DataMount.countMax) data sets")
        }
        guard spec.data.isEmpty || files?.program == nil else {
            throw InvalidInput(
                field: "data",
                "cannot be combined with files.program, which may run without /work; omit that")
        }
        let inner = spec.volumes.map(\.target) + spec.options.tmpfs.map(\.target)
        var others = spec.software?.folders.map(\.path) ?? []
        for (name, path) in spec.data.map({ ($0.name, $0.path) }) {
            if let other = inner.first(where: { $0.lies(in: path) })
                ?? others.first(where: { $0.lies(in: path) || path.lies(in: $0) })
            {
                let set = spec.data.first { $0.path == other && $0.name != name }
                let what = set.map { "data set \($0.name)" } ?? "mount"
                throw InvalidInput(
                    field: "data",
                    "\(name) at \(path) overlaps the \(what) at \(other); choose another path")
            }
            others.append(path)
        }
    }
}

extension DataMount {
    /// Reads `NAME[@VERSION][:PATH]`, in which a relative path starts at `/work`.
    package init(parsing text: String) throws(InvalidInput) {
        let (name, version, given) = try Self.parts(of: text)
        let typed = given ?? name
        let names = (typed.isAbsolutePath ? typed : "\(TaskFiles.directory)/\(typed)")
            .fields(separatedBy: "/").filter { !$0.isEmpty && $0 != "." }
        let path = "/" + names.joined(separator: "/")
        guard !names.contains(".."), !path.utf8.contains(0),
            path.utf8.count < TaskFiles.pathSizeBytesMax
        else {
            throw InvalidInput("\(typed) is not a valid path; give one without '..'")
        }
        guard SoftwareView.isFree(path), path != TaskFiles.directory else {
            throw InvalidInput(
                "a data set at \(typed) would hide what the task needs; name a folder below or "
                    + "beside it, as in \(name):data")
        }
        self.init(name: name, version: version, path: path)
    }

    /// Splits `NAME[@VERSION][:PATH]`, and checks the name and the version.
    package static func parts(of text: String) throws(InvalidInput) -> (
        name: String, version: String?, path: String?
    ) {
        let fields = text.fields(separatedBy: ":")
        let label = (fields.first ?? "").fields(separatedBy: "@")
        let (name, version) = (label.first ?? "", label.dropFirst().joined(separator: "@"))
        guard TaskFilter.isName(name) else {
            throw InvalidInput(
                "'\(name)' is not a valid name of a data set; use 1 to \(TaskFilter.nameSizeBytesMax) "
                    + "letters, digits, '_', '.' or '-', starting with a letter or digit")
        }
        let isHex = version.utf8.allSatisfy("0123456789abcdef".utf8.contains)
        guard label.count == 1 || isHex && (4...2 * BlobDigest.sizeBytes).contains(version.count)
        else {
            throw InvalidInput(
                "'\(version)' is not a version; give at least 4 digits of one in 'client data list'"
            )
        }
        return (name, version.nonEmpty, fields.dropFirst().joined(separator: ":").nonEmpty)
    }

    /// The data set mount as `NAME[@VERSION]:PATH`.
    package var text: String { "\(label):\(path)" }
}

extension OptionType<String, DataMount> {
    fileprivate static let dataMount = parsed(DataMount.init(parsing:)) { $0.text }
        .accepting(
            pattern: #"^[A-Za-z0-9][A-Za-z0-9_.-]*(@[0-9a-f]{4,64})?(:[\s\S]*)?$"#,
            except: #"[:/]\.\.(/|$)"#)
}
