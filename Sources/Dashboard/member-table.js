// The members of a sweep with their values and results, sorted and a page at a time.

import { h } from "./dom.js";
import { poll } from "./poll.js";
import { link } from "./route.js";
import { mayRead } from "./session.js";
import { badge, hasEnded } from "./states.js";
import { fileField, readNumbers } from "./sweep-numbers.js";
import { sortedTable, sortOf, table } from "./table.js";
import { bytes, duration, number, shorten, shortID } from "./text.js";
import { loaded, paged, panel, remark, taskLink } from "./widgets.js";

/** @typedef {Row & { array: string }} Member */
/** @typedef {import("./table.js").Column<Member>} Column */

const PAGE_SIZE = 20;
/** How many rows one reply of a node has, and so how many members are sorted. */
const MEMBERS_MAX = 1000;
/** A larger sweep is read a page at a time unless more is needed, since the node reads each member's log. */
const SMALL_MEMBERS_MAX = 100;
const VALUE_LENGTH_MAX = 200;
/** A longer value wraps. */
const LINE_LENGTH_MAX = 20;
const TIMEOUT_MS = 60_000;
const PREFIX = "member-";

/**
 * The number that a text is, also with a unit as in "93%"; otherwise the text.
 * @param {string} text
 */
function sortValue(text = "") {
  if (/^[-+]?inf(inity)?$/i.test(text)) return text.startsWith("-") ? -Infinity : Infinity;
  return /^[-+]?((\d+\.?\d*|\.\d+)(e[-+]?\d+)?%?|nan)$/i.test(text) ? parseFloat(text) : text;
}

/**
 * A line such as "score 56" sorts by its last number.
 * @param {string} line
 */
function lineValue(line = "") {
  const end = sortValue(line.split(/[ =:]/).at(-1));
  return typeof end === "number" ? end : line;
}

/**
 * The rows of an array and of those that it retries; of each member the newest.
 * @param {Task} sweep
 * @param {string} range
 * @param {number} everyMs
 * @returns {import("./poll.js").Polled<Member[]>}
 */
function pollMembers(sweep, range, everyMs) {
  /** @type {Map<number, Member>} */
  const members = new Map();
  const parts = [...(sweep.array?.retry_of ?? []), sweep.id].flatMap((array) => {
    /** @type {import("./poll.js").Polled<Row[]>} */
    const part = poll(`v1/tasks/${array}/rows${range}`, array === sweep.id ? everyMs : 600_000,
      { timeoutMs: TIMEOUT_MS });
    for (const row of part.data ?? []) members.set(row.index, { ...row, array });
    return array !== sweep.id && part.error?.status === 404 ? [] : [part];
  });
  const all = [...members.values()].sort((a, b) => a.index - b.index).slice(0, MEMBERS_MAX);
  return { data: parts.every(({ data }) => data) ? all : undefined, error: parts.find(({ error }) => error)?.error };
}

/**
 * @param {Task} sweep
 * @param {Member[]} members
 * @param {SweepNumbers | undefined} numbers
 */
function layOut(sweep, members, numbers) {
  const results = new Map(numbers?.rows.map((row) => [row.index, row]));
  const first = sweep.array?.retry_of?.[0];
  let widthMin = 560;
  /** @type {(title: string, exact: (row: Member) => string | undefined, shown?: typeof exact) => Column} */
  const values = (title, exact, shown = exact) => {
    const length = Math.max(title.length + 2, ...members.map((row) => shown(row)?.length ?? 0));
    widthMin += 16 + 7.5 * Math.min(length, LINE_LENGTH_MAX);
    const cell = (/** @type {Member} */ row) =>
      shown(row) && h("span", { title: exact(row) }, shorten(shown(row) ?? "", VALUE_LENGTH_MAX));
    return [title, length > LINE_LENGTH_MAX ? "mono" : "mono whole", cell, (row) => sortValue(exact(row))];
  };
  const names = sweep.spec?.grid?.map((setting) => setting.split("=")[0]) ?? [];
  /** @type {Column[]} */
  const columns = [
    ["Member", "whole", ({ array, index }) => [
      h("a", { href: link(`tasks/${array}_${index}`) }, index), remark(first && array !== first && "retried"),
    ], ({ index }) => index],
    ...names.map((name, position) => values(name, (row) => row.values?.[position])),
    ...(members.some(({ entry }) => entry) ? [values("Entry", ({ entry }) => entry)] : []),
    ["State", "state whole", ({ state }) => badge(state), ({ state }) => state],
    ...(numbers?.columns ?? []).map((name, position) => values(name,
      ({ index }) => results.get(index)?.exact[position], ({ index }) => results.get(index)?.shown[position])),
    ["Time", "whole", ({ seconds }) => seconds !== undefined && duration(seconds * 1000), ({ seconds }) => seconds],
    ["Peak memory", "whole", ({ memory_peak: peak }) => peak !== undefined && bytes(peak), (row) => row.memory_peak],
    ["Last line", "mono", (row) => row.last_line, (row) => lineValue(row.last_line)],
  ];
  return { columns, widthMin };
}

/**
 * @param {Task} task
 * @param {Task} sweep The task's newest retry, or else the task.
 * @param {import("./route.js").Route} route
 */
export function memberTable(task, sweep, route) {
  const { array, spec } = task;
  if (!array || !(spec?.grid || spec?.files) || !mayRead(task)) return null;
  const { read } = route.query;
  const isRetried = sweep.array?.retry_of !== undefined;
  const isWhole = array.members <= SMALL_MEMBERS_MAX || isRetried || Boolean(read || sortOf(PREFIX).title);
  const slice = (/** @type {number} */ from, /** @type {number} */ to) => [from, Math.min(to, array.members)];
  const { shown: [from, to], pager } = paged({ length: array.members, slice }, PAGE_SIZE, route, `${PREFIX}page`);
  const everyMs = hasEnded(sweep) ? 30_000 : Math.max(3000, isWhole ? 30 * Math.min(array.members, MEMBERS_MAX) : 0);
  const polled = pollMembers(sweep, isWhole ? "" : `?from=${from}&to=${to}`, everyMs);
  const { numbers, messages } = readNumbers(sweep, read, 2 * everyMs);
  const keyOf = (/** @type {Member} */ { index }) => String(index);
  return panel("Values", spec?.files && fileField(read), messages, loaded(polled, (members) => {
    const { columns, widthMin } = layOut({ ...sweep, spec }, members, numbers);
    if (!isWhole) return [table(columns, members, keyOf, { prefix: PREFIX, widthMin }), pager];
    return [
      sortedTable(columns, members, keyOf, { pageSize: PAGE_SIZE, prefix: PREFIX, widthMin }),
      sweep.id !== task.id && h("p.caption", h("span", "With the results of the retry ", taskLink(sweep.id), ".")),
      members.length === MEMBERS_MAX && h("p.caption", h("span",
        `This covers the first ${number(MEMBERS_MAX)} members. To sort all: `,
        h("code", `client compare ${shortID(sweep.id)} --sort COLUMN`))),
    ];
  }));
}
