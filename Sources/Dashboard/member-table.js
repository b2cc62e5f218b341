// The members of a sweep with their values, a page at a time.

import { h } from "./dom.js";
import { poll } from "./poll.js";
import { link } from "./route.js";
import { mayRead } from "./session.js";
import { badge, hasEnded } from "./states.js";
import { bytes, duration, shorten } from "./text.js";
import { loaded, paged, panel, table } from "./widgets.js";

const PAGE_SIZE = 20;
const VALUE_LENGTH_MAX = 60;

/**
 * @param {Task} task
 * @param {import("./route.js").Route} route
 */
export function memberTable(task, route) {
  if (!task.array || !task.spec?.grid || !mayRead(task)) return null;
  const { members: length } = task.array;
  const slice = (/** @type {number} */ from, /** @type {number} */ to) => Array.from(
    { length: Math.min(to, length) - from }, (_, offset) => from + offset);
  const { shown, pager } = paged({ length, slice }, PAGE_SIZE, route, "values");
  const path = `v1/tasks/${task.id}/rows?from=${shown[0]}&to=${shown[0] + shown.length}`;
  /** @type {import("./poll.js").Polled<Row[]>} */
  const polled = poll(path, hasEnded(task) ? 30_000 : 3000);
  /** @type {[string, string, (row: Row) => string][]} */
  const values = task.spec.grid.map((setting, position) =>
    [setting.split("=")[0], "mono", (row) => shorten(row.values?.[position] ?? "", VALUE_LENGTH_MAX)]);
  return panel("Values", null, loaded(polled, (rows) => table([
    ["Member", "small", ({ index }) => h("a", { href: link(`tasks/${task.id}_${index}`) }, index)],
    ...values,
    ["State", "state", ({ state }) => badge(state)],
    ["Time", "small", ({ seconds }) => seconds !== undefined && duration(seconds * 1000)],
    ["Peak memory", "short", ({ memory_peak: peak }) => peak !== undefined && bytes(peak)],
    ["Last line", "long mono wrap", ({ last_line: line }) => line],
  ], rows, ({ index }) => String(index))), pager);
}
