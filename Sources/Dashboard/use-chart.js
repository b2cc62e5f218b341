// CPU and memory over time, of a task through all its attempts, or of a node.

import { h } from "./dom.js";
import { ceiling, lineChart } from "./line-chart.js";
import { plot } from "./plot.js";
import { poll } from "./poll.js";
import { withQuery } from "./route.js";
import { hasEnded } from "./states.js";
import { bytes, capitalize, dateTime, duration, number, plural } from "./text.js";
import { choices, empty, loaded, panel } from "./widgets.js";

const TITLE = "CPU and memory";
/** @type {Record<string, number>} */
const RANGE_SECONDS = { "15m": 900, "2h": 7200, "8h": 28_800, "24h": 86_400, "7d": 604_800, all: 5_184_000 };
/** An attempt that runs this long should have samples. */
const UNMEASURED_MS = 30_000;

/**
 * Polls the range given in the URL.
 * @param {string} path
 * @param {import("./route.js").Route} route
 * @param {string} usual
 * @param {number} everyMs
 */
function pollRange(path, { query }, usual, everyMs) {
  const ranges = Object.keys(RANGE_SECONDS);
  const range = ranges.find((each) => each === query.use) ?? usual;
  /** @type {import("./poll.js").Polled<UseHistory>} */
  const polled = poll(withQuery(`${path}/history`, { range: `${RANGE_SECONDS[range]}s` }), everyMs);
  const controls = choices("Time range of CPU and memory", ranges.map((each) => [each, each]), range,
    (use) => ({ use }));
  return { polled, controls, rangeMs: RANGE_SECONDS[range] * 1000 };
}

/**
 * @param {ClusterNode} node
 * @param {import("./route.js").Route} route
 */
export function nodeUsePanel(node, route) {
  const { polled, controls, rangeMs } = pollRange(`v1/nodes/${node.id}`, route, "24h", 2000);
  return panel(TITLE, controls, loaded(polled, ({ series, now_ms: until }) => [
    chart(series, { since: until - rangeMs, until }, node, "offered") ??
      empty(`${capitalize(series[0].unavailable ?? "the node has measured nothing yet")}.`),
  ]));
}

/**
 * A task's usage panel; omitted for an ended task once no node has its history.
 * @param {Task} task
 * @param {import("./route.js").Route} route
 */
export function taskUsePanel(task, route) {
  if (!task.attempts.some(({ started }) => started)) return null;
  const isOver = hasEnded(task);
  const { polled, controls, rangeMs } = isOver
    ? pollRange(`v1/tasks/${task.id}`, { ...route, query: {} }, "all", 30_000)
    : pollRange(`v1/tasks/${task.id}`, route, "all", 2000);
  if (isOver && !polled.data?.series.some(({ samples }) => samples.length > 1)) return null;
  return panel(TITLE, !isOver && controls, loaded(polled, ({ series, omitted, now_ms: time }) => {
    const period = { since: time - rangeMs, until: isOver ? undefined : time };
    const notes = series.map((each) => absence(each, task, period.since, time))
      .concat(omitted > 0 ? `The chart leaves out the first ${plural(omitted, "attempt")}.` : null).filter(Boolean);
    const placeholder = task.state === "running" ? "The first measurement follows in a moment." : "Nothing measured.";
    return [
      chart(series, period, task.spec ?? {}, "reserved") ?? (notes.length === 0 && empty(placeholder)),
      task.ranks && h("div.caption", "Measured for rank 0."),
      task.member && h("div.caption", "Measured for the member's whole chunk."),
      notes.map((note) => h("div.caption", note)),
    ];
  }));
}

/**
 * Says why the chart lacks an attempt, or its beginning.
 * @param {UseSeries} series
 * @param {Task} task
 * @param {number} since
 * @param {number} time
 */
function absence({ attempt: count, node, samples, unavailable }, { attempts }, since, time) {
  const attempt = attempts.find((each) => each.attempt === count && each.started);
  if (!attempt?.started) return null;
  const start = Math.max(Date.parse(attempt.started), since);
  const next = attempts[attempts.indexOf(attempt) + 1];
  const ended = attempt.ended ?? next?.claimed;
  const end = ended ? Date.parse(ended) : time;
  if (unavailable) return end > since ? `Attempt ${count}: ${unavailable}.` : null;
  if ((samples[0]?.time_ms ?? end) - start < UNMEASURED_MS) return null;
  return samples.length > 0
    ? `Attempt ${count}: node ${node} has no measurements from before ${dateTime(samples[0].time_ms)}. ` +
      "A daemon that restarts forgets them."
    : `Attempt ${count}: node ${node} no longer has its measurements.`;
}

/**
 * @param {UseSeries[]} series
 * @param {{ since: number, until?: number }} period Without `until`, it ends with the last sample.
 * @param {Partial<Amount>} marks The levels to compare with.
 * @param {string} markTitle
 */
function chart(series, period, marks, markTitle) {
  const traces = series.filter(({ samples }) => samples.length > 0).map((each) => ({
    samples: each.samples, intervalMs: (each.interval_seconds ?? 0) * 1000,
    title: series.length > 1 ? `Attempt ${each.attempt} on ${each.node}` : undefined,
  }));
  if (traces.length === 0) return null;
  const newest = traces[traces.length - 1];
  const last = newest.samples[newest.samples.length - 1];
  // The clock of the measuring node may be ahead.
  const until = Math.max(period.until ?? last.time_ms + newest.intervalMs, last.time_ms);
  const first = Math.max(period.since, traces[0].samples[0].time_ms);
  const since = Math.min(first, until - (period.until ? 60_000 : 2000));
  const peak = Math.max(...traces.flatMap(({ samples }) => samples.map(({ memory }) => memory)));
  const intervalMs = Math.max(...traces.map((trace) => trace.intervalMs));
  const label = `${TITLE} over time; last ${plural(last.cpus, "core")} and ${bytes(last.memory)}.`;
  return [
    plot(label, (width) => lineChart(traces, bands(marks, markTitle), { since, until, left: 56, width })),
    h("div.caption",
      h("span", `Last: ${plural(last.cpus, "core")}, ${bytes(last.memory)}. Most memory: ${bytes(peak)}.`),
      h("span", `Mean CPU and highest memory of each ${duration(intervalMs)}, since ${dateTime(first)}.`)),
  ];
}

/**
 * @param {Partial<Amount>} marks
 * @param {string} markTitle
 * @returns {import("./line-chart.js").Band<UseSample>[]}
 */
const bands = ({ cpus, memory }, markTitle) => [
  {
    title: "CPU, in cores", tone: "busy", height: 96, value: (sample) => sample.cpus,
    describe: (value) => plural(value, "core"), tick: number,
    // Allow 5 % over a round number, so a task just above its limit doesn't double the scale.
    ceiling: (most) => ceiling(most * 9.5) / 10,
    mark: cpus ? { value: cpus, title: `${number(cpus)} ${markTitle}` } : undefined,
  },
  {
    title: "Memory", tone: "queue", height: 96, value: (sample) => sample.memory, describe: bytes, tick: bytes,
    ceiling(most) {
      const unit = 1024 ** Math.floor(Math.log2(Math.max(most, 1 << 20)) / 10);
      return Math.min(ceiling(most / unit), 1024) * unit;
    },
    mark: memory ? { value: memory, title: `${bytes(memory)} ${markTitle}` } : undefined,
  },
];
