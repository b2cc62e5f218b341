import Model

/// How a task's files change its command and working directory.
extension ContainerPlan {
    /// The spec adapted to run in `/work`; `nil` if the task has no such folder.
    ///
    /// Call it on the plan that has no `/work` yet, with the spec as it was submitted.
    func specWithFiles(of wanted: TaskSpec) -> TaskSpec? {
        guard let files = wanted.files else { return nil }
        var spec = self.spec
        let directory = wanted.workingDirectory ?? TaskFiles.directory
        spec.workingDirectory = directory
        if let first = wanted.software?.searchPath, !first.isEmpty {
            let path = (first + BundleWriter.searchPath(spec.environment)).joined(separator: ":")
            spec.environment = BundleWriter.merge(spec.environment, ["PATH=\(path)"])
        }
        guard wanted.software == nil, let name = files.fallbackProgram,
            let word = wanted.command.first
        else { return spec }
        // Find the command's first word, which may follow the image's entrypoint.
        let index = spec.command.count - wanted.command.count
        guard !finds(word, asProgram: index == 0) else {
            return files.imports.isEmpty && files.carried == nil ? nil : spec
        }
        let sent = "\(TaskFiles.directory)/\(name)"
        let isSame = word.utf8.contains(slash) && names(of: word, in: directory) == names(of: sent)
        if !isSame { spec.command[index] = sent }
        return spec
    }

    /// A resolved path relative to `/work`; `nil` unless it is below that folder.
    func pathInWork(_ resolved: [String]) -> [String]? {
        guard let top = work?.target, resolved.count > top.count, resolved.starts(with: top) else {
            return nil
        }
        return Array(resolved.dropFirst(top.count))
    }

    private var slash: UInt8 { UInt8(ascii: "/") }

    /// Whether the command's first word names a program or path in the container.
    private func finds(_ word: String, asProgram: Bool) -> Bool {
        let directory = spec.workingDirectory ?? "/"
        guard asProgram else {
            return tree.entry(Files.path(names(of: word, in: directory))) != nil
        }
        // Match only files: a folder such as /run must not hide a program called ./run.
        let path = BundleWriter.searchPath(spec.environment)
        return BundleWriter.candidates(for: word, at: directory, path: path).contains {
            tree.entry($0)?.isFile == true
        }
    }

    private func names(of path: String, in directory: String = "/") -> [String] {
        Files.components(path.utf8.first == slash ? path : "\(directory)/\(path)").filter {
            $0 != "."
        }
    }
}
