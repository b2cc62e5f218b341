// Attempts as bars, in one band for each node.

import { h } from "./dom.js";
import { paintSign, plot, timeAxis } from "./plot.js";
import { link } from "./route.js";
import { legend, look, NOT_STARTED } from "./states.js";
import { clock, duration, number, plural, shorten, visible } from "./text.js";

const LANE_HEIGHT_MAX = 18;
const BAND_PADDING = 4;
/** The time axis is at the top, to be visible even with many nodes. */
const AXIS_HEIGHT = 16;

/** @type {Map<string, number>} The lane of each bar in the last drawing, so that bars do not jump. */
let lastLanes = new Map();

/** @param {Span} span */
const idOf = (span) => `${span.task}/${span.member}/${span.attempt}/${span.node_id}`;

/**
 * The start of the period in which no attempt is missing.
 * @param {Timeline} timeline
 */
export const completeSince = (timeline) =>
  Math.min(Math.max(timeline.since_ms, timeline.complete_since_ms ?? 0), timeline.until_ms - 1000);

/**
 * @param {Timeline} timeline
 * @param {{ id: string, name: string }[]} nodes
 * @param {number} bandHeightMax
 * @param {boolean} hasFigures Whether the legend counts attempts, which would contradict a count of tasks beside it.
 */
export function timelineChart(timeline, nodes, bandHeightMax, hasFigures = true) {
  /** @type {Map<string, Span[]>} */
  const byNode = new Map(nodes.map(({ id }) => [id, []]));
  /** @type {Counts} */
  const counts = {};
  for (const attempt of timeline.attempts) {
    const state = attempt.unstarted ? NOT_STARTED : attempt.preempted ? "preempted" : attempt.state;
    const span = { ...attempt, state };
    if (byNode.get(span.node_id)?.push(span)) counts[span.state] = (counts[span.state] ?? 0) + 1;
  }
  const bands = nodes.map(({ id, name }) => ({ name, spans: byNode.get(id) ?? [] }));
  const label = `Timeline of ${plural(nodes.length, "node")}. Enter opens a task.`;
  const isCut = timeline.omitted > 0 || timeline.incomplete;
  return [
    plot(label, (width) => layOut(timeline, bands, width, bandHeightMax)),
    h("div.caption", legend(counts, hasFigures), isCut && h("span",
      timeline.omitted > 0 ? `${number(timeline.omitted)} earlier attempts are` : "Older chunks of large arrays are",
      " not shown.")),
  ];
}

/**
 * Gives each span, in order of start, a lane that is free by then.
 * @param {Span[]} spans
 * @param {Map<string, number>} lanes Receives the lanes by ID.
 * @returns How many lanes that takes.
 */
function pack(spans, lanes) {
  /** @type {number[]} */
  const ends = [];
  for (const span of spans) {
    let lane = lastLanes.get(idOf(span)) ?? -1;
    if (lane < 0 || ends[lane] > span.start_ms) lane = ends.findIndex((end) => !(end > span.start_ms));
    if (lane < 0) lane = ends.length;
    ends[lane] = span.end_ms ?? Infinity;
    lanes.set(idOf(span), lane);
  }
  return Math.max(ends.length, 1);
}

/** @param {Span} span */
const titleOf = ({ name, member, rank }) =>
  shorten(name, 80) + (member === undefined ? "" : ` [${member}]`) + (rank === undefined ? "" : ` [rank ${rank}]`);

/** @param {Span} span */
function describe(span) {
  const time = span.end_ms === undefined
    ? `since ${clock(span.start_ms)}`
    : `${clock(span.start_ms)}, for ${span.end_estimated ? "at most " : ""}${duration(span.end_ms - span.start_ms)}`;
  const details = [
    span.submitter, span.attempt > 1 && `attempt ${span.attempt}`, (span.members ?? 1) > 1 && `${span.members} members`,
  ];
  return [titleOf(span), `${span.state} on ${span.node}`, time, details.filter(Boolean).join(" · ")];
}

/**
 * @param {Timeline} timeline
 * @param {{ name: string, spans: Span[] }[]} bands
 * @param {number} width
 * @param {number} bandHeightMax
 * @returns {import("./plot.js").Chart}
 */
function layOut(timeline, bands, width, bandHeightMax) {
  const until = timeline.until_ms;
  const first = Math.min(timeline.attempts[0]?.start_ms ?? 0, until - 60_000);
  const longestName = Math.max(...bands.map(({ name }) => name.length), 4);
  const left = Math.min(longestName * 7 + 16, width / 4);
  const { x, paintGrid } = timeAxis(Math.max(completeSince(timeline), first), until, left, width - 1);
  /** @type {Map<string, number>} */
  const lanes = new Map();
  let bottom = AXIS_HEIGHT;
  const placed = bands.map(({ name, spans }) => {
    const count = pack(spans, lanes);
    const pitch = Math.min(LANE_HEIGHT_MAX, bandHeightMax / count);
    const top = bottom;
    bottom += Math.round(count * pitch) + 2 * BAND_PADDING;
    const bars = spans.map((span) => ({
      span, id: idOf(span), x: x(span.start_ms), y: top + BAND_PADDING + (lanes.get(idOf(span)) ?? 0) * pitch,
      width: Math.max(x(span.end_ms ?? until) - x(span.start_ms) - 1, 1.5), height: pitch > 3 ? pitch - 1 : pitch,
      href: link(`tasks/${span.task}${span.member === undefined ? "" : `_${span.member}`}`),
      describe: () => describe(span),
    }));
    return { name, top, bottom, bars };
  });
  lastLanes = lanes;
  return {
    height: bottom,
    rows: placed.map(({ bars }) => bars),
    paint(pen, color) {
      paintGrid(pen, color, { top: AXIS_HEIGHT, bottom, labelY: 7 });
      for (const band of placed) {
        pen.fillStyle = color("line");
        pen.fillRect(0, band.bottom - 1, width, 1);
        pen.fillStyle = color("text");
        pen.fillText(fit(band.name, left - 8), 0, (band.top + band.bottom) / 2, left - 8);
        for (const bar of band.bars) paintBar(pen, color, bar);
        for (const bar of band.bars) paintMark(pen, color, bar);
      }
    },
  };
}

/**
 * Shortens a text to about a width; measuring thousands of labels would cost more than painting them.
 * @param {string} text
 * @param {number} width
 */
const fit = (text, width) => shorten(visible(text), Math.max(Math.floor(width / 6), 2));

/** @typedef {import("./plot.js").Target & { span: Span }} Bar */

/**
 * @param {CanvasRenderingContext2D} pen
 * @param {import("./plot.js").Palette} color
 * @param {Bar} bar
 */
function paintBar(pen, color, { span, x, y, width, height }) {
  const { tone } = look(span.state);
  pen.fillStyle = color(`${tone}-fill`);
  pen.fillRect(x, y, width, height);
  if (span.unstarted && width > 2 && height > 2) pen.clearRect(x + 1, y + 1, width - 2, height - 2);
  if (height < 11 || width < 14) return;
  paintSign(pen, color, span.state, { x: x + 2, y: y + (height - 10) / 2, size: 10 });
  if (width < 56) return;
  pen.fillStyle = color(`${tone}-sign`);
  pen.fillText(fit(titleOf(span), width - 20), x + 15, y + height / 2 + 0.5, width - 18);
}

/**
 * Marks an unsuccessful bar that is too small for its icon. Running bars need no mark: they reach the right edge.
 * @param {CanvasRenderingContext2D} pen
 * @param {import("./plot.js").Palette} color
 * @param {Bar} bar
 */
function paintMark(pen, color, { span, x, y, width, height }) {
  if ((height >= 11 && width >= 14) || !["failed", "lost", "preempted", "canceled"].includes(span.state)) return;
  const square = { x: x + width - 8, y: y + height / 2 - 4, size: 8 };
  pen.fillStyle = color(`${look(span.state).tone}-fill`);
  pen.fillRect(square.x, square.y, square.size, square.size);
  paintSign(pen, color, span.state, square);
}
