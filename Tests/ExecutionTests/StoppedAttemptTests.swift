import Model
import Testing

@testable import Administration
@testable import Cluster
@testable import ClusterHarness
@testable import Content
@testable import Execution
@testable import Messaging
@testable import Reports
@testable import Scheduling
@testable import Table

/// Which files are kept when a node gives up an attempt before it has finished.
@Suite(.timeLimit(.minutes(30))) struct StoppedAttemptTests {
    @Test(arguments: [true, false])
    func `a drained attempt keeps its files only if the next one resumes`(hasCheckpoints: Bool)
        throws
    {
        let cluster = try FileCluster(3, isReadable: true)
        var spec = FileCluster.checkpointing()
        if !hasCheckpoints { spec.checkpoint = nil }
        let attempt = try cluster.launch(spec, as: FileCluster.task(1))
        cluster.drain(attempt.node, .start(deadline: .zero), via: attempt.node)
        cluster.run(for: .milliseconds(100))
        cluster.tell(attempt.node, .container(attempt.id, .exited(ExitStatus(code: 0))))
        if hasCheckpoints { try cluster.answer(attempt, .stored(FileCluster.tree(1))) }
        let request = BlobCommand.storeOutputs(attempt.id, hasCheckpoints ? spec.files : nil)
        #expect(spec.files != nil && cluster[attempt.node].blobCommands.contains(request))
        guard hasCheckpoints else { return }
        let frames = FileCluster.tree(2)
        cluster.store(AttemptOutputs(files: frames), of: attempt.id, on: attempt.node)
        let next = try cluster.successor(of: attempt)
        let attempts = try cluster.status(attempt.id.task, at: next.node).attempts
        #expect(attempts.first?.outputs.files == frames)
        #expect(cluster.holders(of: frames).count >= 2)
    }
}
