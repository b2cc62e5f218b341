package import Model

@testable package import Cluster
@testable import Notifications
@testable package import Table

/// What the simulator's checks of updates and messages read from a node.
extension RunningNode {
    /// A task's record.
    package func record(of task: TaskID) -> TaskRecord? { ask { $0.table.record(task) } }

    /// The tasks whose ends a message on its way tells of, named or not.
    package func ends(toldBy post: PostID) -> [TaskID] {
        ask { node in
            (node.notifier.news(in: post)).filter { $0.topic == .end }.compactMap(\.source)
        }
    }
}
