// Work that needs attention even on healthy nodes: what is queued, and what has failed.

import { h } from "./dom.js";
import { poll } from "./poll.js";
import { link, withQuery } from "./route.js";
import { countIn, STATE_GROUPS } from "./states.js";
import { taskTable } from "./task-table.js";
import { number, plural } from "./text.js";
import { panel } from "./widgets.js";

/** How many tasks, and how many unfinished arrays, the overview names for a state. */
const ROWS_MAX = 3;
/** How many started arrays are searched for queued or failed members, oldest first. */
const ARRAYS_MAX = 200;

/**
 * How many tasks are in a group of states, and how many members of unfinished arrays. All views count this way.
 *
 * An unfinished array counts by its members only, and an ended one as a task.
 * @param {Overview} overview
 * @param {string} group
 */
export function tally(overview, group) {
  if (group !== "queued" && group !== "running") {
    const members = group === "failed" ? countIn(overview.members, group) : 0;
    return { tasks: countIn(overview.tasks, group), members };
  }
  const members = countIn(overview.members, group);
  return { tasks: Math.max(overview[group] - members, 0), members };
}

/** @param {{ tasks: number, members: number }} counts */
export const tallyText = ({ tasks, members }) =>
  [(tasks > 0 || members === 0) && plural(tasks, "task"), members > 0 && plural(members, "member")]
    .filter(Boolean).join(" + ");

/**
 * The running arrays that have members in a group of states; the list of that group omits them.
 * @param {string} group
 * @param {Record<string, string | undefined>} filters
 * @returns {Task[]}
 */
function runningArrays(group, filters) {
  /** @type {import("./poll.js").Polled<Task[]>} */
  const { data = [] } = poll(withQuery("v1/tasks", {
    ...filters, kind: "array", state: ["queued", "running"], limit: ARRAYS_MAX, keep: "oldest", stale: "true",
  }), 2000);
  return data.filter(({ state, array }) => array && state !== group && countIn(array.counts, group) > 0);
}

/**
 * @param {string} group
 * @param {Record<string, string | undefined>} filters
 */
export function runningArraysPanel(group, filters) {
  const arrays = runningArrays(group, filters);
  return arrays.length > 0 && panel(`Unfinished arrays with ${group} members`, null, taskTable(arrays));
}

/**
 * A tile's count, and the first of its tasks and arrays; those rows skip failures that a retry has made good.
 * @param {string} title
 * @param {Overview} overview
 * @param {"queued" | "failed"} group
 */
function excerpt(title, overview, group) {
  const counts = tally(overview, group);
  const listed = countIn(overview.tasks, group);
  const arrays = counts.members > 0 ? runningArrays(group, {}) : [];
  const order = group === "queued" ? { keep: "oldest" } : { order: "newest", newest: "ended", unresolved: "true" };
  /** @type {import("./poll.js").Polled<Task[]>} */
  const { data: tasks = [] } = listed > 0
    ? poll(withQuery("v1/tasks", { state: STATE_GROUPS[group], limit: ROWS_MAX, stale: "true", ...order }), 2000)
    : {};
  const rows = [...tasks, ...arrays.filter(({ id }) => !tasks.some((task) => task.id === id)).slice(0, ROWS_MAX)];
  const href = link("tasks", { state: group });
  const omitted = listed + arrays.length - rows.length;
  return rows.length > 0 && panel(title, h("a", { href }, tallyText(counts)),
    taskTable(rows, { explains: () => true }),
    omitted > 0 && h("p.caption", h("a", { href }, `${number(omitted)} more`)));
}

/** @param {Overview} overview */
export const attentionPanels = (overview) =>
  [excerpt("Waiting", overview, "queued"), excerpt("Failures", overview, "failed")];
