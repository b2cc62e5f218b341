import Foundation
import Model
import Testing

@testable import Runner

/// How a node parses the output of `nvidia-smi -q -x`.
@Suite struct GPUCensusTests {
    /// A fake `nvidia-smi` report; each argument is the extra XML of one GPU.
    ///
    /// The GPUs' minor numbers count down from 7.
    private func report(_ cards: String...) -> DriverReport {
        let body = cards.enumerated().map { index, fields in
            "<gpu id=\"x\">\n\t<uuid>GPU-\(index)abc</uuid>\n\t<minor_number>\(7 - index)</minor_number>\(fields)</gpu>"
        }
        return DriverReport(
            "<?xml version=\"1.0\" ?>\n<nvidia_smi_log>\(body.joined())</nvidia_smi_log>", code: 0)
    }

    @Test(arguments: [
        ("NVIDIA A100-SXM4-80GB", "A100"), ("NVIDIA H100 80GB HBM3", "H100"),
        ("Tesla V100-PCIE-32GB", "V100"), ("NVIDIA GeForce RTX 3080 Ti", "RTX 3080 Ti"),
        ("NVIDIA RTX A6000", "A6000"), ("NVIDIA RTX 6000 Ada Generation", "RTX 6000 Ada"), ("", ""),
    ])
    func `a model goes by its short name`(product: String, model: String) {
        #expect(report("<product_name>\(product)</product_name>").cards.map(\.model) == [model])
    }

    @Test(arguments: ["N/A", "[N/A]", "[Not Supported]", ""])
    func `a figure that the driver does not give is unknown`(text: String) throws {
        let memory = "<fb_memory_usage><total>2 MiB</total><used>\(text)</used></fb_memory_usage>"
        let use = "<utilization><gpu_util>\(text)</gpu_util></utilization>"
        let card = try #require(report(memory + use).cards.first)
        #expect(card.memoryBytes == 2_097_152)
        #expect(card.usedBytes == nil && card.percent == nil)
    }

    @Test func `parts do not get the memory that the driver reserves`() throws {
        let memory = "<total>10240 MiB</total><reserved>397 MiB</reserved>"
        let card = try #require(report("<fb_memory_usage>\(memory)</fb_memory_usage>").cards.first)
        var reading = GPUReading(Device(resource: ResourceCounts.gpu, name: "0"), model: "")
        (reading.memoryBytes, reading.reservedBytes) = (card.memoryBytes, card.reservedBytes ?? 0)
        #expect(reading.sharedMebibytes == 9_843)
    }

    /// As on DGX Spark, which tells no size, and on GH200, which counts the page cache as used.
    @Test(arguments: ["N/A", "97871 MiB"])
    func `a card with the machine's memory is offered whole, and can be busy`(total: String) throws
    {
        let card =
            "<addressing_mode>ATS</addressing_mode><fb_memory_usage><total>\(total)</total><used>\(total)</used></fb_memory_usage>"
        func reading(usedByOthers used: String) throws -> GPUReading {
            var census = GPUCensus()
            census.read(
                report(
                    card
                        + "<process_info><pid>1</pid><type>C</type><used_memory>\(used)</used_memory></process_info>"
                ))
            let card = try #require(census.card(minor: 7))
            return census.reading(
                of: card, as: Device(resource: ResourceCounts.gpu, name: "0"), containers: nil)
        }
        #expect(try reading(usedByOthers: "1 MiB").sharedMebibytes == nil)
        #expect(
            try ["1 MiB", "N/A", "4000000 MiB"].map { try reading(usedByOthers: $0).isBusy } == [
                false, false, true,
            ])
    }

    @Test func `a Jetson's GPU is no failure, and asks for a CDI spec`() {
        var census = GPUCensus()
        let card =
            "<product_name>Orin (nvgpu)</product_name><uuid>3e9f</uuid><minor_number>N/A</minor_number>"
        census.read(DriverReport("<nvidia_smi_log><gpu>\(card)</gpu></nvidia_smi_log>", code: 0))
        #expect(census.faults.isEmpty && census.card(minor: 0)?.model == "Orin")
        var catalog = DeviceCatalog(folders: []) { _ in "" }
        catalog.apply(census.roll, fillsIn: true)
        #expect(catalog.entries.isEmpty && catalog.problems.joined().contains("--mode=csv"))
        #expect(DriverReport.uuids(inListing: "GPU 0: Orin (nvgpu) (UUID: 3e9f)") == ["3e9f"])
    }

    @Test(arguments: [("busy", ["ray::<lambda>", "python3"]), ("other-pid-namespace", [])])
    func `the report of a real card is read`(file: String, programs: [String]) throws {
        let path = URL(
            filePath: "../Scenarios/Setup/h200-\(file).xml", relativeTo: URL(filePath: #filePath))
        let report = DriverReport(try String(contentsOf: path, encoding: .utf8), code: 0)
        let card = try #require(report.cards.first)
        #expect(card.model == "H200" && card.memoryBytes == 143_771 << 20)
        #expect(card.usedBytes == 5_147 << 20 && card.reservedBytes == 616 << 20)
        #expect(card.processes.map(\.name) == programs)
        #expect(!card.isSliced && !card.isExclusive && !card.sharesMemory && !card.needsReset)
    }

    @Test func `a process that only draws does not count`() {
        let list = ["G", "C", "C+G"].enumerated().map {
            "<process_info><pid>\($0)</pid><type>\($1)</type></process_info>"
        }
        let card = report("<processes>\(list.joined())</processes>").cards.first
        #expect(card?.processes.map(\.id) == [1, 2])
    }

    @Test func `only the current MIG mode divides a card`() {
        var census = GPUCensus()
        census.read(
            report(
                "<mig_mode><current_mig>Enabled</current_mig></mig_mode>",
                "<mig_mode><pending_mig>Enabled</pending_mig></mig_mode>"))
        #expect(census.roll.sliced == [7])
    }

    @Test(arguments: [
        "<performance_state>[GPU requires reset]</performance_state>",
        "<temperature><gpu_temp>GPU is lost</gpu_temp></temperature>",
        "<gpu_recovery_action>Reboot</gpu_recovery_action>",
    ])
    func `a card that needs a reset is lost until it has had one`(sign: String) {
        var census = GPUCensus()
        census.read(report(sign, "<gpu_recovery_action>None</gpu_recovery_action>"))
        #expect(census.roll.usable == [6: 1])
        #expect(census.faults == [MachineFault(.gpuLost, "GPU 0")])
        census.read(report("", ""))
        #expect(census.roll.usable.count == 2 && census.faults.isEmpty)
    }

    @Test func `a failing driver loses no card, and one that finds none loses all`() {
        var census = GPUCensus()
        census.read(report(""))
        census.read(DriverReport("Failed to initialize NVML\nmore", code: 18))
        #expect(census.roll.usable == [7: 0])
        #expect(census.faults == [MachineFault(.gpuDriverFailing, "Failed to initialize NVML")])
        census.read(DriverReport("No devices were found", code: 6))
        #expect(census.faults == [MachineFault(.gpuLost, "GPU 0")])
    }

    @Test func `a mismatch of versions lasts until the driver answers`() {
        var census = GPUCensus()
        census.read(report(""))
        let text = "Failed to initialize NVML: Driver/library version mismatch\nNVML library: 550"
        for failure in [DriverReport(text, code: 18), DriverReport(failure: "nvidia-smi hangs")] {
            census.read(failure)
            #expect(census.faults == [MachineFault(.gpuDriverMismatch)])
        }
        census.read(report(""))
        #expect(census.faults.isEmpty)
    }

    @Test(arguments: [true, false])
    func `the driver is awaited until its first answer or failure`(answers: Bool) {
        var census = GPUCensus()
        census.isWaiting = true
        #expect(census.faults == [MachineFault(.gpuDriverAwaited)])
        census.read(answers ? report("") : DriverReport(failure: "nvidia-smi hangs"))
        #expect(!census.faults.contains(MachineFault(.gpuDriverAwaited)))
    }

    @Test(
        arguments: [
            (nil, [0, 1, 2]), ("2,0", [0, 2]), ("GPU-1a", [1]), ("0,-1,1", [0]), ("", []),
            ("3", []),
        ] as [(String?, [Int])])
    func `the visible devices count up to the first unknown one`(list: String?, indexes: [Int]) {
        var census = GPUCensus(visible: list)
        census.read(report("", "", ""))
        #expect(census.roll.usable.values.sorted() == indexes)
        #expect(census.roll.problems.isEmpty == (list == nil))
    }

    @Test func `cards are excluded by index or UUID, and not by minor number`() {
        var census = GPUCensus(excluded: ["0", "GPU-2abc", "6"])
        census.read(report("", "", ""))
        #expect(census.roll.usable == [6: 1])
        #expect(census.roll.problems.map { $0.hasPrefix("--exclude-gpu 6:") } == [true])
    }
}

extension GPUCensus {
    fileprivate var faults: [MachineFault] { faults(offering: DeviceInventory()) }
}
