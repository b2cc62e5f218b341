import Cluster
import ControlAPI
import Model

/// What a caller may ask of a new task.
extension APIServer {
    /// Applies the rules for every submission, retry and schedule, and returns the spec to store.
    func authorized(_ requested: TaskSpec) async throws -> TaskSpec {
        var spec = requested
        spec.submitter = caller.name
        guard spec.priority <= 0 || caller.role == .admin else {
            throw AccessDenied.forbidden(
                "priority \(spec.priority) requires the role admin, but \(caller.name) has the "
                    + "role \(caller.role.rawValue); use a priority of 0 or lower")
        }
        return spec
    }
}
