import Foundation
import Glibc
import Model

/// Downloads one image from a registry into an OCI layout, with retries; blocks the thread.
final class RegistryPull {
    private var skopeo: Skopeo
    private let host: RegistryHost
    private let blobs: BlobDirectory
    private let limits: ImageLimits
    private let platform: Platform
    private let monitor: PullMonitor
    /// Skopeo's options for credentials and certificates, without their leading `--` or `--src-`.
    private var access: [String]
    private var totalBytes: UInt64?
    private var doneBytes: UInt64 = 0
    private var lastProgress = ContinuousClock.now

    private static let insecure = "tls-verify=false"

    init(
        _ skopeo: Skopeo, host: RegistryHost, access: [String], blobs: BlobDirectory,
        limits: ImageLimits, platform: Platform, monitor: PullMonitor
    ) {
        self.skopeo = skopeo
        self.host = host
        self.access = access
        self.blobs = blobs
        self.limits = limits
        self.platform = platform
        self.monitor = monitor
        self.skopeo.watch = { [unowned self] () throws(ImageError) in try watch() }
    }

    /// Fetches the image from the first of the repositories that has it.
    func fetch(_ name: ImageName, from repositories: [String]) throws(ImageError) {
        var first: ImageError?
        for repository in repositories {
            let found: (source: String, manifest: [UInt8])
            do {
                found = try resolve(name, in: repository)
            } catch let error where error.code == .notFound || error.code == .denied {
                // Try the next repository: some registries answer "denied" when a repository does
                // not exist.
                first = first ?? error
                continue
            }
            return try copy(found.source, found.manifest)
        }
        throw first ?? ImageError(.notFound, "no repository found for \(name)")
    }

    /// Follows indexes to the manifest for the platform; skopeo's own choice ignores variants.
    private func resolve(
        _ name: ImageName, in repository: String
    ) throws(ImageError) -> (source: String, manifest: [UInt8]) {
        var digest = name.digest
        for _ in 0...ImageStore.indexDepthMax {
            let source = "docker://\(repository)" + (digest.map { "@\($0)" } ?? ":\(name.tag)")
            let bytes = try retrying { () throws(ImageError) in
                try skopeo.manifest(of: source, options: access.map { "--\($0)" })
            }
            let index = try ImageIndex(bytes, limits: limits)
            // Without entries this is a manifest, not an index; skopeo verifies it while copying.
            guard !index.entries.isEmpty else { return (source, bytes) }
            guard digest == nil || digest == ImageDigest(of: bytes) else {
                throw ImageError(
                    .corrupt, "the registry's index for \(name) does not match the requested digest"
                )
            }
            digest = try index.choose(tag: name.tag, for: platform).blob.digest
        }
        throw ImageError(.tooLarge, "\(name) has too many nested image indexes")
    }

    private func copy(_ source: String, _ bytes: [UInt8]) throws(ImageError) {
        // An older manifest format fails to parse here; skopeo converts it.
        if let manifest = try? ImageManifest(bytes, limits: limits) {
            totalBytes = manifest.blobs.reduce(0) { $0 + $1.sizeBytes }
            for layer in manifest.layers.map(\.blob) where blobs.has(layer) {
                let place = "\(skopeo.layout)/blobs/sha256/\(layer.digest.hex)"
                // Reuse the stored layer; if linking fails, it is downloaded again.
                _ = link(blobs.path(of: layer.digest), place)
            }
        }
        monitor.report(.progress(doneBytes: 0, totalBytes: totalBytes))
        try retrying { () throws(ImageError) in
            let options = access.map { "--src-\($0)" } + ["--dest-oci-accept-uncompressed-layers"]
            try skopeo.copy(from: source, options: options)
        }
        let all = totalBytes ?? skopeo.layoutSizeBytes
        monitor.report(.progress(doneBytes: all, totalBytes: all))
    }

    /// Runs a step, retrying after transient errors once for each of `retryPauses`.
    private func retrying<Value>(
        _ step: () throws(ImageError) -> Value
    ) throws(ImageError) -> Value {
        let pauses = limits.retryPauses
        var count = 0
        while true {
            lastProgress = .now
            do {
                return try step()
            } catch {
                if host.isLoopback, error.description.contains(SkopeoFailure.plainHTTP),
                    !access.contains(RegistryPull.insecure)
                {
                    access.append(RegistryPull.insecure)
                    continue
                }
                guard error.code == .unreachable, count < pauses.count else { throw error }
                count += 1
                monitor.report(
                    .retry(number: count, count: pauses.count, cause: error.description))
                try pause(pauses[count - 1])
            }
        }
    }

    private func pause(_ span: Duration) throws(ImageError) {
        let end = ContinuousClock.now + span
        while .now < end {
            try monitor.check()
            usleep(20_000)
        }
    }

    /// Reports progress, and gives up on a registry that has gone silent.
    private func watch() throws(ImageError) {
        try monitor.check()
        let sizeBytes = skopeo.layoutSizeBytes
        if sizeBytes != doneBytes {
            (doneBytes, lastProgress) = (sizeBytes, .now)
            monitor.report(
                .progress(doneBytes: min(sizeBytes, totalBytes ?? .max), totalBytes: totalBytes))
        }
        guard .now < lastProgress + limits.stallTimeMax else {
            throw ImageError(
                .unreachable,
                "the pull stalled: registry \(host) sent no data for "
                    + "\(Int(limits.stallTimeMax.seconds)) s")
        }
    }
}
