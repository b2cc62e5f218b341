import APIClient
import Console
import FileTrees
import Synchronization

/// The lock that downloads into a folder take, for work that waits for the network meanwhile.
final class FolderLock: @unchecked Sendable {
    private var held: AnyObject?
    private let isCanceled = Atomic(false)

    func take(on folder: String, _ user: LocalUser) async throws {
        try await withTaskCancellationHandler {
            try await onThread { [self] in
                let wait = LockWait(for: "a download into this folder", user)
                held = try user.journals?.hold(LocalUser.root(of: folder)) {
                    if isCanceled.load(ordering: .relaxed) { throw CancellationError() }
                    try wait.heed($0)
                }
            }
        } onCancel: {
            isCanceled.store(true, ordering: .relaxed)
        }
    }

    func release() { held = nil }
}
