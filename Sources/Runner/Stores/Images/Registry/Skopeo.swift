import Glibc

/// Runs skopeo in a work directory, with bounds on its time and output; blocks the thread.
struct Skopeo {
    private let program: String
    private let work: String
    private let subject: String
    private let limits: ImageLimits
    private let deadline: ContinuousClock.Instant
    /// Called several times a second while skopeo runs; throwing kills skopeo.
    var watch: () throws(ImageError) -> Void = {}

    /// The most that is read of skopeo's errors, in bytes.
    private static let errorsSizeBytesMax = 64 << 10
    /// How often the `watch` callback runs while skopeo is running.
    private static let watchInterval: Duration = .milliseconds(200)

    /// Finds the program; `subject` names the image in errors.
    init(
        _ tools: ImageTools, in work: String, subject: String, limits: ImageLimits
    ) throws(ImageError) {
        program = try tools.find("skopeo", package: "skopeo")
        self.work = work
        self.subject = subject
        self.limits = limits
        deadline = .now + limits.operationTimeMax
        for folder in ["scratch", "layout", "layout/blobs", "layout/blobs/sha256"] {
            guard mkdir("\(work)/\(folder)", 0o700) == 0 else { throw .system("create", folder) }
        }
    }

    /// The OCI layout that `copy` writes; blobs that are already in it are not fetched.
    var layout: String { "\(work)/layout" }

    /// The layout's size, including partly downloaded blobs.
    var layoutSizeBytes: UInt64 {
        [layout, "\(layout)/blobs/sha256"].reduce(0) { sum, folder in
            Files.names(in: folder).reduce(sum) { sum, name in
                guard let status = Files.status("\(folder)/\(name)"), status.isFile else {
                    return sum
                }
                return sum + UInt64(status.st_size)
            }
        }
    }

    /// Copies one image into the layout, without its signatures: a layout cannot hold them.
    func copy(from source: String, options: [String] = []) throws(ImageError) {
        // Remove partial blobs of a killed run, which would count as progress.
        for name in Files.names(in: layout) where name.hasPrefix("oci-put-blob") {
            unlink("\(layout)/\(name)")
        }
        try run(
            ["copy", "--quiet", "--remove-signatures"] + options + [source, "oci:layout:image"],
            output: nil)
    }

    /// Reads a manifest or an index as the registry serves it.
    func manifest(of source: String, options: [String]) throws(ImageError) -> [UInt8] {
        unlink("\(work)/output")
        let output = try Files.create("\(work)/output")
        try run(["inspect", "--raw"] + options + [source], output: output)
        return output.read(limit: limits.manifestSizeBytesMax + 1) ?? []
    }

    private func run(_ arguments: [String], output: Descriptor?) throws(ImageError) {
        var skopeo = Invocation(
            helper: program, Skopeo.commonOptions + policyOptions + arguments,
            environment: ["HOME=\(work)/scratch"] + Skopeo.proxies)
        (skopeo.directory, skopeo.output) = (work, output)
        let child: Child
        let errors: Descriptor
        do throws(SystemError) {
            // Read errors from a pipe: a file could not record that the disk is full.
            errors = try skopeo.pipe(\.errors)
            child = try skopeo.start()
        } catch {
            throw ImageError(error)
        }
        let text: String
        do {
            text = try drain(errors)
        } catch {
            child.stopGroup()
            throw error
        }
        guard let code = child.wait(until: deadline)?.code else { throw tooSlow }
        guard code == 0 else { throw SkopeoFailure.error(text, subject: subject) }
    }

    /// Reads skopeo's stderr until it closes, and returns the tail.
    private func drain(_ errors: Descriptor) throws(ImageError) -> String {
        var text: [UInt8] = []
        while true {
            guard .now < deadline else { throw tooSlow }
            try watch()
            guard errors.awaitInput(until: .now + Skopeo.watchInterval) else { continue }
            guard let part = errors.read() else { return String(decoding: text, as: UTF8.self) }
            text = (text + part).suffix(Skopeo.errorsSizeBytesMax)
        }
    }

    /// Options that let the bundled skopeo run on a host without a signature policy.
    ///
    /// It then accepts every image, as under Debian's default policy.
    private var policyOptions: [String] {
        let isAbsent = access("/etc/containers/policy.json", F_OK) != 0 && errno == ENOENT
        return isAbsent && PortableBuild.contains(program) ? ["--insecure-policy"] : []
    }

    private var tooSlow: ImageError {
        ImageError(.timedOut, "timed out pulling \(subject)")
    }

    /// Options for every run; paths are relative, since a colon in one would be read as a tag.
    private static let commonOptions = [
        "--tmpdir", "scratch", "--override-os", "linux", "--override-arch", Platform.architecture,
    ]

    /// The daemon's proxy variables, which are passed on to skopeo.
    private static var proxies: [String] {
        let names = ["HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY"]
        return (names + names.map { $0.lowercased() }).compactMap { (name: String) -> String? in
            getenv(name).map { "\(name)=\(String(cString: $0))" }
        }
    }
}
