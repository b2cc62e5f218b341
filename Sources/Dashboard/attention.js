// Work that needs attention even on healthy nodes: waiting tasks, and arrays with failed members.

import { h } from "./dom.js";
import { poll } from "./poll.js";
import { link, withQuery } from "./route.js";
import { failedCount } from "./states.js";
import { taskTable } from "./task-table.js";
import { number, plural } from "./text.js";
import { panel } from "./widgets.js";

/** How many waiting tasks, and how many arrays, the overview names. */
const ROWS_MAX = 3;
/** How many unfinished arrays are searched for failed members, oldest first. */
const ARRAYS_MAX = 200;

/**
 * The unfinished arrays that have failed members.
 * @param {Record<string, string | undefined>} filters
 * @returns {Task[]}
 */
function failingArrays(filters) {
  /** @type {import("./poll.js").Polled<Task[]>} */
  const { data = [] } = poll(withQuery("v1/tasks", {
    ...filters, kind: "array", state: ["queued", "running"], limit: ARRAYS_MAX, keep: "oldest", stale: "true",
  }), 2000);
  return data.filter(({ array }) => array && failedCount(array.counts) > 0);
}

/**
 * Unfinished arrays with failed members, which the failed-task list omits.
 * @param {Record<string, string | undefined>} filters
 */
export function failingArraysPanel(filters) {
  const arrays = failingArrays(filters);
  return arrays.length > 0 && panel("Unfinished arrays with failed members", null, taskTable(arrays));
}

/** @param {Overview} overview */
export function attentionPanel({ tasks, members }) {
  const failed = failedCount(members);
  const arrays = failed > 0 ? failingArrays({}).slice(0, ROWS_MAX) : [];
  /** @type {Task[]} */
  const oldest = (tasks.queued &&
    poll(withQuery("v1/tasks", { state: "queued", limit: ROWS_MAX, keep: "oldest", stale: "true" }), 2000).data) || [];
  const rows = [...oldest.filter(({ id }) => !arrays.some((array) => array.id === id)), ...arrays];
  const links = [
    Boolean(tasks.queued) &&
      h("a", { href: link("tasks", { state: "queued" }) }, `${number(tasks.queued ?? 0)} queued`),
    failed > 0 && h("a", { href: link("tasks", { state: "failed" }) }, plural(failed, "failed member")),
  ];
  return rows.length > 0 && panel("Waiting and failing", links, taskTable(rows, { explains: () => true }));
}
