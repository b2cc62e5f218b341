import ArgumentParser
import ControlAPI
import Foundation
import Model
import Testing

@testable import APIClient
@testable import Client
@testable import Submission
@testable import Workspace

/// Every task option, in each of its encodings.
@Suite struct TaskOptionTests {
    private func spec(of sample: OptionSample) throws -> TaskSpec {
        try JSONDecoder().decode(SpecView.self, from: Data(sample.request.utf8)).spec()
    }

    @Test(arguments: OptionSample.all)
    func `the wire format is the recorded one`(sample: OptionSample) throws {
        let spec = try spec(of: sample)
        #expect(Data(spec.encoded).base64EncodedString() == sample.wire)
        #expect(try TaskSpec(decoding: spec.encoded) == spec, "is a row of `fields` missing?")
    }

    @Test(arguments: OptionSample.all)
    func `the JSON is the recorded one`(sample: OptionSample) throws {
        let view = SpecView(try spec(of: sample))
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        #expect(String(decoding: try encoder.encode(view), as: UTF8.self) == sample.shown)
        #expect(try view.spec() == spec(of: sample))
    }

    @Test(arguments: OptionSample.all)
    func `the command line is the recorded one, and submits the same task`(
        sample: OptionSample
    ) throws {
        let spec = try spec(of: sample)
        let line = RunLine(SpecView(spec))
        #expect(line.text == sample.line)
        var again = try RunCommand.parse(Array(line.words.dropFirst(2))).request().checkedSpec()
            .spec()
        // Ignore the terminal size: `-t` takes it from the terminal in which the tests run.
        if again.options.terminal != nil { again.options.terminal = spec.options.terminal }
        // Ignore the fields that `--here` derives from the current folder.
        if again.deletesLocally {
            (again.localPaths, again.localHome) = (spec.localPaths, spec.localHome)
            (again.localVariables, again.watchedFolders) = (
                spec.localVariables, spec.watchedFolders
            )
            (again.livesAtHome, again.homePaths) = (spec.livesAtHome, spec.homePaths)
            again.outsidePaths = spec.outsidePaths
            (again.homeLink, again.cacheGeneration) = (spec.homeLink, spec.cacheGeneration)
            (again.localCommit, again.hasLocalChanges) = (spec.localCommit, spec.hasLocalChanges)
        }
        // Ignore these fields too, which depend on the current folder.
        (again.localFolder, again.localOptions) = (spec.localFolder, spec.localOptions)
        again.replacesInWords = spec.replacesInWords
        // The client sets these when it submits a task with a checkpoint, or a sequence.
        again.checkpointsOutputs = spec.checkpointsOutputs
        again.isSequence = spec.isSequence
        (again.localArchitecture, again.programArchitecture) = (
            spec.localArchitecture, spec.programArchitecture
        )
        #expect(again == spec)
    }

    @Test func `the OpenAPI schema has every option, and the released ones unchanged`() throws {
        var node = try JSONSerialization.jsonObject(with: Data(APIDescription.openAPI))
        for key in ["components", "schemas", "Spec", "properties"] {
            node = try #require((node as? [String: Any])?[key])
        }
        let served = try #require(node as? [String: [String: Any]])
        #expect(Set(served.keys) == SpecView.fieldNames)
        let released = try JSONSerialization.jsonObject(
            with: Data(OptionSample.releasedSchema.utf8))
        for (key, expected) in try #require(released as? [String: [String: Any]]) {
            var schema = try #require(served[key], "\(key)")
            #expect(schema.removeValue(forKey: "description") is String, "\(key)")
            // The value "pause" was added after the released schema was recorded.
            if key == "on_partition" {
                schema["enum"] = (schema["enum"] as? [Any])?.filter { $0 as? String != "pause" }
            }
            #expect(
                try JSONSerialization.data(withJSONObject: schema, options: .sortedKeys)
                    == JSONSerialization.data(withJSONObject: expected, options: .sortedKeys),
                "\(key)")
        }
    }

    /// Ensures that the sample tests cover every property, so a missing wire field, API field or
    /// flag is caught.
    @Test func `every property is set by some sample`() throws {
        let specs = try OptionSample.all.map(spec)
        let views = specs.map { SpecView($0) }
        let (plainSpec, plainView) = (TaskSpec(command: []), SpecView(command: []))
        let setByNodes = [
            "account", "dataHolders", "retried", "scheduleRole", "sketches", "submitter",
            "submittingTask", "parallelCeiling", "accountName", "memoryCapBytes",
            "hasTrustedSubmitter", "unknownFields", "replaced", "architecture", "isStrict",
            "isOfferedInput",
        ]
        // The API omits software digests, so these samples can't set `software`;
        // `SoftwareUploadTests` covers it.
        #expect(unset(in: specs, plainSpec) == (setByNodes + ["software"]).sorted())
        #expect(unset(in: specs.map(\.options), plainSpec.options) == [])
        #expect(unset(in: views, plainView) == ["software"])
        #expect(unset(in: views.map(\.container), plainView.container) == [])
    }

    @Test func `no two options share a key or a flag`() {
        #expect(SpecView.fieldNames.count == TaskOption.all.count + 1)
        let flags = TaskOption.all.compactMap(\.flag?.name)
        #expect(Set(flags).count == flags.count)
    }

    /// The names of the stored properties that have their default in all of `values`.
    private func unset<Value>(in values: [Value], _ defaults: Value) -> [String] {
        func properties(_ value: Value) -> [String: String] {
            let children = Mirror(reflecting: value).children
            return Dictionary(
                uniqueKeysWithValues: children.map { ($0.label ?? "", "\($0.value)") })
        }
        let all = values.map(properties)
        return properties(defaults).filter { name, text in all.allSatisfy { $0[name] == text } }
            .keys.sorted()
    }
}
