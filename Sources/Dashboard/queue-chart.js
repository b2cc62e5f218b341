// The queue over time. Queued and running counts can differ hugely, so each has its own scale.

import { ceiling, lineChart } from "./line-chart.js";
import { plot } from "./plot.js";
import { poll } from "./poll.js";
import { number, shortNumber } from "./text.js";
import { empty, loaded, RANGE_SECONDS } from "./widgets.js";

/** @type {import("./line-chart.js").Band<Sample>[]} */
const BANDS = /** @type {const} */ ([
  { field: "queued", title: "Queued", tone: "queue", height: 92 },
  { field: "running", title: "Running", tone: "busy", height: 70 },
]).map((band) => ({
  ...band, value: (sample) => sample[band.field], describe: (value) => `${number(value)} ${band.field}`,
  ceiling: (most) => Math.max(ceiling(most), 2), tick: shortNumber,
}));

/** @param {string} range */
export function queueChart(range) {
  /** @type {import("./poll.js").Polled<QueueHistory>} */
  const polled = poll(`v1/history?range=${range}`, 2000);
  return loaded(polled, ({ samples, now_ms: until, interval_seconds: interval }) => {
    const last = samples[samples.length - 1];
    if (!last) return empty("The node has just started. Its first sample follows in a moment.");
    const since = Math.min(Math.max(until - RANGE_SECONDS[range] * 1000, samples[0].time_ms), until - 60_000);
    return plot(`The queue over time; now ${last.queued} queued and ${last.running} running.`,
      (width) => lineChart([{ samples, intervalMs: interval * 1000 }], BANDS, { since, until, left: 44, width }));
  });
}
