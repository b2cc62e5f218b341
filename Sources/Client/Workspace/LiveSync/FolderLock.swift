import APIClient
import Console
import FileTrees
import Synchronization

/// The lock that downloads into a folder take, for work that waits for the network meanwhile.
final class FolderLock: @unchecked Sendable {
    private var held: AnyObject?
    private let isCanceled = Atomic(false)

    /// How long it waits for a download before it says so.
    private static let quietWait: Duration = .seconds(5)

    func take(on folder: String, _ user: LocalUser) async throws {
        try await withTaskCancellationHandler {
            try await onThread { [self] in
                var deadline = Optional(ContinuousClock.now + Self.quietWait)
                held = try user.journals?.hold(LocalUser.root(of: folder)) {
                    if isCanceled.load(ordering: .relaxed) { throw CancellationError() }
                    guard let due = deadline, due < .now else { return }
                    deadline = nil
                    user.say("client: your edits wait for a download into this folder")
                }
            }
        } onCancel: {
            isCanceled.store(true, ordering: .relaxed)
        }
    }

    func release() { held = nil }
}
