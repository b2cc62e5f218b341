// Quantities over time, one above the other, each with its own scale.

import { timeAxis } from "./plot.js";
import { clock, dateTime } from "./text.js";

/**
 * One or more samples at one interval, oldest first. The title is shown above them, and in their tooltips.
 * @template S
 * @typedef {{ samples: S[], intervalMs: number, title?: string }} Trace
 */
/**
 * One quantity. `ceiling` rounds up its maximum, `tick` formats the axis label, and `mark` is a reference line.
 * @template S
 * @typedef {{
 *   title: string, tone: string, height: number, value: (sample: S) => number, describe: (value: number) => string,
 *   ceiling: (most: number) => number, tick: (value: number) => string, mark?: { value: number, title: string },
 * }} Band
 */

const TITLE_HEIGHT = 22;
const BAND_GAP = 6;
const DAY_MS = 86_400_000;

/**
 * A round number that is at least `value`, and at least 1.
 * @param {number} value
 */
export function ceiling(value) {
  const unit = 10 ** Math.floor(Math.log10(Math.max(value, 1)));
  const step = unit > 1 && value < 3 * unit ? unit / 2 : unit;
  return Math.max(Math.ceil(value / step) * step, 1);
}

/**
 * Splits the samples at gaps, so that no line is drawn across unmeasured time.
 * @template {{ time_ms: number }} S
 * @param {Trace<S>} trace
 */
function stretches({ samples, intervalMs }) {
  /** @type {S[][]} */
  const found = [];
  samples.forEach((sample, index) => {
    // A busy node may measure a few seconds late.
    if (index === 0 || sample.time_ms - samples[index - 1].time_ms > intervalMs + 6000) found.push([]);
    found[found.length - 1].push(sample);
  });
  return found;
}

/**
 * @template {{ time_ms: number }} S
 * @param {Trace<S>[]} traces
 * @param {Band<S>[]} bands
 * @param {{ since: number, until: number, left: number, width: number }} frame `left` is the room for the scales.
 * @returns {import("./plot.js").Chart}
 */
export function lineChart(traces, bands, { since, until, left, width }) {
  const { x, paintGrid } = timeAxis(since, until, left, width - 1);
  const titlesHeight = traces.some(({ title }) => title) ? TITLE_HEIGHT : 0;
  const height = bands.reduce((sum, band) => sum + band.height + BAND_GAP, titlesHeight - BAND_GAP);
  const timeText = until - since > DAY_MS ? dateTime : clock;
  // Use the trace's index in sample IDs, since its title changes when a second trace appears.
  const targets = traces.flatMap(({ samples, title }, position) => samples.map((sample) => ({
    id: `${position} ${sample.time_ms}`, x: x(sample.time_ms), y: 0, width: 0, height,
    describe: () =>
      [timeText(sample.time_ms), ...bands.map((band) => band.describe(band.value(sample))), ...(title ? [title] : [])],
  })));
  return {
    height: height + 20,
    rows: [targets],
    paint(pen, color) {
      paintGrid(pen, color, { top: titlesHeight, bottom: height, labelY: height + 12 });
      traces.forEach(({ samples, intervalMs, title }) => {
        if (!title) return;
        const [start, end] = [x(samples[0].time_ms), x(samples[samples.length - 1].time_ms + intervalMs)];
        pen.fillStyle = color("track");
        pen.fillRect(start, 2, Math.max(end - start - 2, 1), TITLE_HEIGHT - 4);
        pen.fillStyle = color("idle");
        if (pen.measureText(title).width + 12 < end - start) pen.fillText(title, start + 5, TITLE_HEIGHT / 2 + 1);
      });
      let top = titlesHeight;
      for (const band of bands) {
        paintBand(pen, color, band, traces, { x, left, top, width });
        top += band.height + BAND_GAP;
      }
    },
  };
}

/**
 * @template {{ time_ms: number }} S
 * @param {CanvasRenderingContext2D} pen
 * @param {import("./plot.js").Palette} color
 * @param {Band<S>} band
 * @param {Trace<S>[]} traces
 * @param {{ x: (time: number) => number, left: number, top: number, width: number }} place
 */
function paintBand(pen, color, band, traces, { x, left, top, width }) {
  const { mark, tone } = band;
  const bottom = top + band.height;
  const most = band.ceiling(Math.max(mark?.value ?? 0, ...traces.flatMap(({ samples }) => samples.map(band.value))));
  const y = (/** @type {number} */ value) => bottom - (value / most) * (band.height - TITLE_HEIGHT);
  pen.textAlign = "right";
  for (const value of [0, most]) {
    pen.fillStyle = color(value ? "grid" : "line");
    pen.fillRect(left, y(value), width - left, 1);
    pen.fillStyle = color("muted");
    pen.fillText(value ? band.tick(value) : "0", left - 8, y(value));
  }
  if (mark) {
    for (let dash = left; dash < width; dash += 8) pen.fillRect(dash, Math.round(y(mark.value)), 4, 1);
    pen.fillText(mark.title, width - 1, top + 11);
    const start = width - pen.measureText(mark.title).width - 18;
    for (const dash of [start, start + 8]) pen.fillRect(dash, top + 11, 4, 1);
  }
  Object.assign(pen, { fillStyle: color(tone), strokeStyle: color(tone), lineWidth: 1.5, textAlign: "left" });
  pen.fillText(band.title, left, top + 11);
  for (const trace of traces) {
    for (const stretch of stretches(trace)) {
      const last = stretch[stretch.length - 1];
      const end = x(last.time_ms + trace.intervalMs);
      pen.beginPath();
      for (const sample of stretch) pen.lineTo(x(sample.time_ms), y(band.value(sample)));
      pen.lineTo(end, y(band.value(last)));
      pen.stroke();
      pen.lineTo(end, bottom);
      pen.lineTo(x(stretch[0].time_ms), bottom);
      pen.globalAlpha = 0.14;
      pen.fill();
      pen.globalAlpha = 1;
    }
  }
}
