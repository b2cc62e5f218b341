// The members of an array that failed or were lost, a page at a time, with the ends of their logs.

import { h } from "./dom.js";
import { redraw } from "./frame.js";
import { plain } from "./log-lines.js";
import { LogStream } from "./log-stream.js";
import { isStale, poll } from "./poll.js";
import { link } from "./route.js";
import { mayRead } from "./session.js";
import { badge } from "./states.js";
import { table } from "./table.js";
import { capitalize, number, shorten } from "./text.js";
import { paged, panel, remark, runTime } from "./widgets.js";

const PAGE_SIZE = 10;
const LINES_MAX = 5;
/** How much of each end of a long line is shown. */
const LINE_EDGE_LENGTH = 150;
/** How many logs are read at once; a browser has six connections, and a node may have to fetch each log. */
const READS_MAX = 2;

/** @type {Map<string, LogStream>} The logs of the members in view. Each is read once, since its member has ended. */
let tails = new Map();

/**
 * Parses indices such as "1-9:2,20" as a lazy list, since there may be millions.
 * @param {string} text
 */
function indexList(text) {
  let length = 0;
  const runs = text.split(",").map((part) => {
    const [first, last, step = 1] = part.split(/[-:]/).map(Number);
    const start = length;
    length += ((last ?? first) - first) / step + 1;
    return { first, step, start, end: length };
  });
  const slice = (/** @type {number} */ from, /** @type {number} */ to) => runs
    .filter(({ start, end }) => start < to && end > from)
    .flatMap(({ first, step, start, end }) => Array.from(
      { length: Math.min(end, to) - Math.max(start, from) },
      (_, offset) => first + (Math.max(from - start, 0) + offset) * step));
  return { length, slice };
}

/**
 * The IDs of an array's first failed members.
 * @param {Task} task
 * @param {number} count
 */
export const failedIDs = ({ id, array }, count) =>
  (array?.failed_indices ? indexList(array.failed_indices).slice(0, count).map((index) => `${id}_${index}`) : []);

/**
 * Reads the logs of these members, a few at a time, and drops all others.
 * @param {string[]} ids
 */
function readTails(ids) {
  for (const [id, stream] of tails) if (!ids.includes(id)) stream.pause();
  tails = new Map(ids.map((id) =>
    [id, tails.get(id) ?? new LogStream(id, redraw, { tail: LINES_MAX, brief: "true" })]));
  const unread = [...tails.values()].filter(({ hasEnded, error }) => !hasEnded && (!error || error.isUnreachable));
  for (const stream of unread.slice(0, READS_MAX)) {
    if (isStale() || document.hidden) stream.pause();
    else stream.resume();
  }
}

/** Stops reading logs once the page no longer shows them. */
export function releaseTails() {
  if (tails.size > 0 && !document.querySelector(".tail")) readTails([]);
}

/** @param {string} text */
const ends = (text) => (text.length > 2 * LINE_EDGE_LENGTH
  ? `${text.slice(0, LINE_EDGE_LENGTH)}…${text.slice(-LINE_EDGE_LENGTH)}` : text);

/** @param {LogStream} stream */
function tail({ buffer, error, hasEnded }) {
  const lines = buffer.lines.slice(-LINES_MAX)
    .map((line) => h("div", { key: line.number, class: line.kind }, ends(plain(line))));
  const note = error && !error.isUnreachable
    ? capitalize(error.message)
    : lines.length === 0 && (hasEnded ? "It printed nothing." : "Loading…");
  return h("div.tail", lines, note && h("div.muted", note));
}

/** @param {import("./poll.js").Polled<Task>} polled */
function result({ data: member, error }) {
  if (!member) return h("span.muted", error ? capitalize(error.message) : "Loading…");
  const code = member.exit_code;
  const where = [member.node && `on ${member.node}`, runTime(member) && `after ${runTime(member)}`];
  return [
    badge(member.state), " ", [code !== null && `exit ${code}`, member.reason].filter(Boolean).join(": "),
    remark(where.filter(Boolean).join(" ")), remark(member.member?.entry && shorten(member.member.entry, 200), "mono"),
  ];
}

/**
 * @param {Task} task
 * @param {import("./route.js").Route} route
 */
export function failedMembers(task, route) {
  if (!task.array?.failed_indices) return null;
  const indices = indexList(task.array.failed_indices);
  const { shown, pager } = paged(indices, PAGE_SIZE, route, "failed");
  const idOf = (/** @type {number} */ index) => `${task.id}_${index}`;
  readTails(mayRead(task) ? shown.map(idOf) : []);
  const summary = h("span.muted", `${number(indices.length)} of ${number(task.array.members)}`);
  return panel("Failed members", summary, h("div.failures", table([
    ["Member", "small", (index) => h("a", { href: link(`tasks/${idOf(index)}`) }, index)],
    [mayRead(task) ? "Result and end of the log" : "Result", "main", (index) => {
      const stream = tails.get(idOf(index));
      return [result(poll(`v1/tasks/${idOf(index)}`, 600_000)), stream && tail(stream)];
    }],
  ], shown, String)), pager);
}
