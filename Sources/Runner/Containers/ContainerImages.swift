import Dispatch
import Model
import Synchronization

/// Turns tasks with images into plain ones, and keeps each image for as long as a container needs it.
final class ContainerImages: Sendable {
    private let images: ImageStore
    /// The image that stays for each container, whoever wants room.
    private let held = Mutex<[ContainerID: ImageDigest]>([:])

    init(_ images: ImageStore) { self.images = images }

    /// What a task is once its image has spoken: a plain spec on a plain directory.
    ///
    /// Holds the image until the container is forgotten, unpacks it if that was not done before, and
    /// waits for it. Leaves the stop signal that the image names where `stop` finds it.
    ///
    /// - Throws: `ContainerFailure` when image and task do not go together, `RunnerError` when another
    ///   node may do better, or this one once it has the image again.
    func resolve(
        _ spec: TaskSpec, _ paths: ContainerPaths, _ notes: inout [String]
    ) throws -> TaskSpec {
        guard case .image(let name, let digest) = spec.rootfs else { return spec }
        guard let digest else {
            throw ContainerFailure("image \(name) was not resolved to a digest")
        }
        let root: String
        let image: ImageConfiguration
        do {
            // Before it is known to be whole: from here on nobody removes it to make room.
            try wait { images throws(ImageError) in try await images.hold(digest) }
            held.withLock { $0[paths.id] = digest }
            root = try wait { images throws(ImageError) in try await images.unpack(digest) }
            image = try wait { images throws(ImageError) in try await images.configuration(digest) }
        } catch {
            let message = "image \(name): \(error)"
            if images.isAtFault(for: error, unpacking: digest) { throw RunnerError(message) }
            throw ContainerFailure(message)
        }
        if let foreigner = images.foreigner(in: digest) {
            guard spec.options.isBestEffort else {
                throw ContainerFailure(
                    "image \(name) has files owned by \(foreigner), which is not mapped on this "
                        + "rootless node; add subordinate IDs (see `daemon doctor`), use another "
                        + "node, or pass --best-effort to make root own those files")
            }
            notes.append(
                "image files owned by \(foreigner) or other unmapped IDs are owned by root on "
                    + "this node")
        }
        do {
            let process = try ProcessDefaults(image, ProcessOverrides(spec))
            if spec.options.stopSignal == nil, !image.stopSignal.isEmpty {
                try Files.write(text: "\(process.stopSignal)", to: paths.stopSignalFile)
            }
            return process.applied(to: spec, root: Files.realPath(root))
        } catch {
            throw ContainerFailure("image \(name): \(error)")
        }
    }

    /// Lets go of a container's image.
    func release(_ id: ContainerID) {
        if let image = held.withLock({ $0.removeValue(forKey: id) }) { images.letGo(image) }
    }

    /// Waits for the store, on a thread that may.
    private func wait<Value: Sendable>(
        _ body: @escaping @Sendable (ImageStore) async throws(ImageError) -> Value
    ) throws(ImageError) -> Value {
        let isGiven = DispatchSemaphore(value: 0)
        let answer = Mutex<Result<Value, ImageError>>(
            .failure(ImageError(.failed, "the image store did not respond")))
        Task {
            do throws(ImageError) {
                let value = try await body(images)
                answer.withLock { $0 = .success(value) }
            } catch {
                answer.withLock { $0 = .failure(error) }
            }
            isGiven.signal()
        }
        isGiven.wait()
        return try answer.withLock { $0 }.get()
    }
}

extension ProcessOverrides {
    /// What a spec says about its process.
    init(_ spec: TaskSpec) {
        self.init(command: spec.command)
        entrypoint = spec.options.entrypoint
        environment = spec.environment
        workingDirectory = spec.workingDirectory
        user = spec.options.user
        stopSignal = spec.options.stopSignal.map { "\($0)" }
    }
}

extension ProcessDefaults {
    /// The spec that needs no image any more.
    func applied(to spec: TaskSpec, root: String) -> TaskSpec {
        var spec = spec
        spec.rootfs = .directory(root)
        spec.command = arguments
        spec.environment = environment
        spec.workingDirectory = workingDirectory
        spec.options.user = user.isEmpty ? nil : user
        return spec
    }
}
