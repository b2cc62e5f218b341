import Runner

extension UnpackedUsage {
    func add(to text: inout PrometheusText) {
        text.gauge("magpie_unpacked_bytes", "Disk space of the unpacked trees.", count: sizeBytes)
        text.gauge(
            "magpie_unpacked_budget_bytes", "The value of --unpacked-max.", count: budgetBytes)
        text.gauge("magpie_unpacked_trees", "Unpacked trees.", count: UInt64(count))
        for (event, total) in [("hit", hitCount), ("miss", missCount), ("eviction", evictionCount)]
        {
            text.counter(
                "magpie_unpacked_events_total", "Trees found unpacked, unpacked, and removed.",
                [("event", event)], total)
        }
    }
}
