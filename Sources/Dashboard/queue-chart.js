// The queue over time. Queued and running work differ in size by orders, so each has its own scale.

import { plot, timeAxis } from "./plot.js";
import { poll } from "./poll.js";
import { clock, number, shortNumber } from "./text.js";
import { empty, loaded, RANGE_SECONDS } from "./widgets.js";

const LEFT = 44;
const TITLE_HEIGHT = 22;
const SERIES = /** @type {const} */ ([
  { field: "queued", title: "Queued", tone: "queue", top: 0, bottom: 92 },
  { field: "running", title: "Running", tone: "busy", top: 98, bottom: 168 },
]);
const BOTTOM = SERIES[1].bottom;

/** @param {string} range */
export function queueChart(range) {
  /** @type {import("./poll.js").Polled<QueueHistory>} */
  const polled = poll(`v1/history?range=${range}`, 2000);
  return loaded(polled, (history) => {
    const last = history.samples[history.samples.length - 1];
    if (!last) return empty("The node has just started. Its first sample follows in a moment.");
    const label = `The queue over time; now ${last.queued} queued and ${last.running} running.`;
    return plot(label, (width) => layOut(history, RANGE_SECONDS[range] * 1000, width));
  });
}

/**
 * A round number that is at least `value`.
 * @param {number} value
 */
function ceiling(value) {
  const unit = 10 ** Math.floor(Math.log10(Math.max(value, 1)));
  const step = unit > 1 && value < 3 * unit ? unit / 2 : unit;
  return Math.max(Math.ceil(value / step) * step, 2);
}

/**
 * Splits the samples where some are missing, so that no line is drawn through a time that nobody measured.
 * @param {QueueHistory} history
 */
function stretches({ samples, interval_seconds: interval }) {
  /** @type {Sample[][]} */
  const found = [];
  samples.forEach((sample, index) => {
    if (index === 0 || sample.time_ms - samples[index - 1].time_ms > 4000 * interval) found.push([]);
    found[found.length - 1].push(sample);
  });
  return found;
}

/**
 * @param {QueueHistory} history
 * @param {number} rangeMs
 * @param {number} width
 * @returns {import("./plot.js").Chart}
 */
function layOut(history, rangeMs, width) {
  const { samples, now_ms: until } = history;
  const since = Math.min(Math.max(until - rangeMs, samples[0].time_ms), until - 60_000);
  const { x, paintGrid } = timeAxis(since, until, LEFT, width - 1);
  const targets = samples.map(({ time_ms: time, queued, running }) => ({
    id: String(time), x: x(time), y: 0, width: 0, height: BOTTOM,
    describe: () => [clock(time), `${number(queued)} queued`, `${number(running)} running`],
  }));
  return {
    height: BOTTOM + 20,
    rows: [targets],
    paint(pen, color) {
      paintGrid(pen, color, { top: 0, bottom: BOTTOM, labelY: BOTTOM + 12 });
      for (const { field, title, tone, top, bottom } of SERIES) {
        const most = ceiling(Math.max(...samples.map((sample) => sample[field])));
        const y = (/** @type {number} */ value) => bottom - (value / most) * (bottom - top - TITLE_HEIGHT);
        for (const value of [0, most]) {
          pen.fillStyle = color(value ? "grid" : "line");
          pen.fillRect(LEFT, y(value), width - LEFT, 1);
          Object.assign(pen, { fillStyle: color("muted"), textAlign: "right" });
          pen.fillText(shortNumber(value), LEFT - 8, y(value));
        }
        Object.assign(pen, { fillStyle: color(tone), strokeStyle: color(tone), lineWidth: 1.5, textAlign: "left" });
        pen.fillText(title, LEFT, top + 11);
        for (const stretch of stretches(history)) {
          const last = stretch[stretch.length - 1];
          const end = x(last.time_ms + history.interval_seconds * 1000);
          pen.beginPath();
          for (const sample of stretch) pen.lineTo(x(sample.time_ms), y(sample[field]));
          pen.lineTo(end, y(last[field]));
          pen.stroke();
          pen.lineTo(end, bottom);
          pen.lineTo(x(stretch[0].time_ms), bottom);
          pen.globalAlpha = 0.14;
          pen.fill();
          pen.globalAlpha = 1;
        }
      }
    },
  };
}
