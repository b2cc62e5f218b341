import Console
import ControlAPI

/// The value of `--gpu-bind`: which of a step's GPUs on a node each task sees.
package enum GPUBinding: Equatable {
    case all
    case perTask(gpus: Int)
    case single(tasks: Int)
    case map([Int])

    /// Parses `--gpu-bind`; warns and returns `nil` for an unsupported kind, such as `closest`.
    package init?(_ text: String, warningAs tool: SlurmTool) {
        let parts = String(text.trimmingPrefix("verbose,")).fields(separatedBy: ":")
        let words = parts.count == 2 ? parts[1].fields(separatedBy: ",") : []
        let numbers = words.compactMap { UInt16($0) }.map(Int.init)
        switch (parts.first, numbers.count == words.count ? numbers.first : nil) {
        case ("none", nil): self = .all
        case ("per_task", let count?) where count > 0: self = .perTask(gpus: count)
        case ("single", let count?) where count > 0: self = .single(tasks: count)
        case ("map_gpu", .some): self = .map(numbers)
        default:
            Output.error(
                "\(tool): warning: ignored --gpu-bind=\(text); use none, per_task:N, single:N or map_gpu:LIST"
            )
            return nil
        }
    }

    /// Picks from `gpus` the GPUs for the task whose index on its node is `local`.
    ///
    /// The assignment wraps around after the last GPU.
    func gpus(ofTask local: Int, among gpus: [Int]) -> [Int] {
        guard !gpus.isEmpty else { return [] }
        let places: [Int] =
            switch self {
            case .all: Array(gpus.indices)
            case .perTask(let count): (0..<min(count, gpus.count)).map { local * count + $0 }
            case .single(let tasks): [local / tasks]
            case .map(let list): [list[local % list.count]]
            }
        return places.map { gpus[$0 % gpus.count] }
    }
}
