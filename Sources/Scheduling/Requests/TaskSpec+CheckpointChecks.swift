import Messaging
import Model

extension TaskSpec {
    /// Throws unless the task's checkpoints, if it has any, can work.
    func checkCheckpoints() throws(Refusal) {
        guard let checkpoint else { return }
        let faults: [(isPresent: Bool, text: String)] = [
            (
                !checkpoint.hasValidFolders,
                "--checkpoint must name 1 to \(CheckpointSpec.foldersMax) folders, each . or a "
                    + "relative path below \(TaskFiles.directory) without . or .., such as ckpt"
            ),
            (
                !CheckpointSpec.intervals.contains(checkpoint.interval),
                "--checkpoint-every must be between 1 second and 7 days"
            ),
            (
                array.map { $0.chunkSize > 1 } == true,
                "--checkpoint can't be used with --chunk above 1, because the members of a chunk "
                    + "share one folder; omit --chunk"
            ),
            (
                checkpoint.memberStarts.count > CheckpointSpec.memberStartsMax,
                "a retry can resume at most \(CheckpointSpec.memberStartsMax) members; retry them "
                    + "one by one, or start over with --fresh"
            ),
            (
                array == nil ? !checkpoint.memberStarts.isEmpty : checkpoint.start != nil,
                "an array starts from a checkpoint for each member, and a single task from one"
            ),
        ]
        if let fault = faults.first(where: \.isPresent) { throw Refusal(.invalid, fault.text) }
    }
}
