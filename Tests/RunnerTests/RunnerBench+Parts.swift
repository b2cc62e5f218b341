@testable import Runner

extension RunnerBench {
    /// Finds the runner's field of this type by reflection, since its fields are private.
    func part<Part>(_ type: Part.Type) -> Part {
        for case let part as Part in Mirror(reflecting: runner).children.map(\.value) {
            return part
        }
        preconditionFailure("the runner has no \(type)")
    }

    var guards: Guards { part(Guards.self) }
    var table: ContainerTable { part(ContainerTable.self) }
    var runtime: ContainerRuntime { part(ContainerRuntime.self) }
    var resources: ContainerResources { part(ContainerResources.self) }
    var janitor: ContainerJanitor { part(ContainerJanitor.self) }
    var rotator: LogRotator { part(LogRotator.self) }
    var cgroups: Cgroups { runtime.processes.cgroups }
}
