import Foundation
import Testing

/// Every decoder is covered by fuzzing.
@Suite struct DecoderTests {
    /// The lists of decoders, one for each target that has some.
    private static let lists = SourceTree.files(below: "Tests/Harnesses/Fuzzing/Decoders")

    private static let listed = lists.flatMap(\.lines).joined(separator: "\n")

    @Test func `every type that reads itself from bytes or JSON is in a list of decoders`() {
        var count = 0
        for file in SourceTree.files(below: "Sources") {
            for name in DecoderTests.readables(in: file.lines)
            where !DecoderTests.onlyWritten.contains(name) {
                count += 1
                #expect(
                    DecoderTests.listed.contains("(\(name).self")
                        || DecoderTests.listed.contains("reflecting: \(name).self"),
                    "\(file.path): \(name) is in no list: see HANDBOOK, 'A decoder'")
            }
        }
        #expect(count > 80, "the scan finds too little")
    }

    @Test func `every file that parses bytes has a fuzzed decoder`() {
        let words = [
            "ByteReader(", "JSONDecoder()", "JSONSerialization.jsonObject", "JSONText.object(",
        ]
        for file in SourceTree.files(below: "Sources") {
            guard !file.path.contains("/Codec/"),
                file.lines.contains(where: { line in
                    words.contains(where: line.contains) && !line.contains("static func object(")
                })
            else { continue }
            #expect(
                DecoderTests.covered[file.moduleAndName] != nil,
                "\(file.path) reads bytes, and no decoder is named for it in this test")
        }
        for (path, decoder) in DecoderTests.covered {
            #expect(
                decoder.isEmpty || DecoderTests.listed.contains(decoder),
                "\(path) is read by \(decoder), which is in no list")
        }
    }

    /// Decodable types that are never decoded, or only from this node's or user's own files.
    private static let onlyWritten: Set<String> = [
        "TaskEvent", "Doctor.Finding", "Login", "APICertificate.Kept", "APITokenRecord",
        "APITokenStore", "DeviceRecord", "UnpackedTrees.Record", "GrowingFiles.Mark",
        "WorkerRecord", "WorkerRecord.Loss", "StartRecord", "JobRecord", "LocalLogs",
        // This generic type is fuzzed as `LimitMessage`, `DataMessage` and `DestinationMessage`.
        "RegisterMessage",
        // These types decode the client's own description of its options.
        "UnknownOption.Tool", "UnknownOption.Command", "UnknownOption.Parameter",
        "UnknownOption.Name",
        // These decode what the user's own pixi prints.
        "ProjectRunner.Environment", "ProjectRunner.Info",
        // Fuzzed as a whole, by the decoder `Runner.SeccompProfile`.
        "SeccompDocument", "SeccompDocument.Rule", "SeccompDocument.Scope",
        "OCIConfiguration.ArgumentCondition",
        // These types pass only between the client and the agent that it copies to the user's host.
        "BuildStamp", "HostRequest", "HostEntry", "HostExtent", "HostReply", "HostReport",
    ]

    /// Maps each source file that parses bytes to the fuzzed decoder that covers it.
    ///
    /// The value is empty if the file reads only what this node's own programs wrote.
    private static let covered: [String: String] = [
        "Client/ClusterEvents": "EventGap.self",
        "Client/Connection": "SubmitReply.self",
        "Client/EventsCommand": "ControlAPI.EventLines",
        "Client/InstallRecords": "",
        "Client/JobLink": "",
        "Client/JobRecords": "",
        "Client/Login": "",
        "Client/ProjectRunner": "",
        // `ResultFile` reads only the user's own results. The parsing that it does not leave to
        // Foundation is tested with random text in `ResultFileTests`.
        "Client/ResultFile": "",
        "Client/StoredCredentials": "",
        "Client/TaskRoutes": "ControlAPI.EventLines",
        "Client/UnknownOption": "",
        "ControlAPI/HostMessages": "",
        "FileTrees/DownloadLedger": "",
        // This reads one number from the node's own disk.
        "Execution/GPUCount": "",
        "Runner/UnpackedTrees": "",
        "Runner/GrowingFiles": "",
        "Runner/WorkerRecord": "",
        "Content/ImageMessage": "Content.ImageMessage",
        "Table/AttemptRow": "AttemptRow.self",
        "Table/ResultPage": "ResultPage.self",
        "Table/RunningTime": "",
        "Table/TableRow": "Table.TableRow",
        "Table/TaskDelta": "TaskDelta.self",
        "Table/UnknownFields": "Table.UnknownFields",
        "Messaging/PeerMessage": "Messaging.PeerMessage",
        "ControlAPI/StreamLines": "ControlAPI.FrameLines",
        "ControlAPI/TaskBrief": "ControlAPI.TaskBriefLines",
        "Daemon/APIContext": "SubmitRequest.self",
        "Daemon/APICertificate": "",
        "Daemon/APITokenService": "",
        "Daemon/LocalAPI": "TokenView.self",
        "Daemon/StartRecord": "",
        "Daemon/UserNames": "",
        "FileTrees/BlobBatch": "FileTrees.TreeBlob",
        "FileTrees/EditMessage": "FileTrees.EditMessage",
        "FileTrees/EditReceiver": "FileTrees.EditMessage",
        "FileTrees/SyncRecord": "FileTrees.SyncEntry",
        "FileTrees/ManifestPage": "FileTrees.ManifestPage",
        "FileTrees/SavedManifest": "FileTrees.TreeManifest",
        "FileTrees/JournalFile": "FileTrees.JournalFile",
        "FileTrees/StampFile": "FileTrees.StampFrame",
        "FileTrees/StampFrame": "FileTrees.StampFrame",
        "FileTrees/TreeManifest": "FileTrees.TreeManifest",
        "Gossip/Envelope": "Gossip.Envelope",
        "Gossip/MembershipRows": "",
        "Gossip/NodeMetadata": "NodeMetadata.self",
        "Gossip/StreamStanding": "Gossip.Envelope",
        "Model/TaskSpec+WireCodable": "TaskSpec.self",
        "Runner/ContainerLauncher": "",
        "Runner/ContainerProcesses": "",
        "Runner/ContainerRuntime": "",
        "Runner/DeviceRecord": "",
        "Runner/ImageCatalog": "",
        "Runner/ImageConfiguration": "Runner.ImageConfiguration",
        "Runner/ImageIndex": "Runner.ImageIndex",
        "Runner/ImageManifest": "Runner.ImageManifest",
        "Runner/LogCopyStore": "Runner.LogCopyStore",
        "Runner/ExecProcessSpec": "",
        "Runner/SeccompProfile": "Runner.SeccompProfile",
    ]

    @Test func `the scan finds types by what they conform to`() {
        let lines = [
            "extension A.B: WireCodable {", "package struct C: Codable, Sendable {",
            "    package struct D: Hashable, Decodable {", "package protocol WireCodable {",
            "    package enum Level: String, Codable, Sendable {", "struct F<T: Decodable> {",
        ]
        #expect(DecoderTests.readables(in: lines) == ["A.B", "C", "C.D"])
    }

    /// The qualified names of the decodable types in a file.
    ///
    /// Enumerations with raw values are left out, since they are decoded as part of the type that
    /// contains them.
    private static func readables(in lines: [String]) -> [String] {
        var names: [String] = []
        var outer = ""
        for line in lines {
            let words = line.split(separator: " ").map(String.init)
            guard
                let place = words.firstIndex(where: {
                    ["struct", "class", "extension", "enum"].contains($0)
                }),
                place < 2, words.count > place + 1
            else { continue }
            let name = words[place + 1].prefix { $0 != ":" && $0 != "<" }
            if line.first != " " { outer = String(name) }
            let conformances = words[(place + 2)...].map { $0.filter { $0 != "," } }
            let isRaw = conformances.first == "String"
            guard words[place + 1].hasSuffix(":"), !isRaw,
                conformances.contains(where: {
                    ["WireCodable", "Codable", "Decodable"].contains($0)
                })
            else { continue }
            names.append(line.first == " " ? "\(outer).\(name)" : String(name))
        }
        return names
    }
}
