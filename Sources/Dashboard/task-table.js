// A list of tasks, as several views show it.

import { h } from "./dom.js";
import { poll } from "./poll.js";
import { link } from "./route.js";
import { badge, countIn, hasEnded, hasTimedOut, look, TASK_STATES } from "./states.js";
import { sortedTable, table } from "./table.js";
import { commandLine, jobNumber, number, plural, shorten, shortID } from "./text.js";
import { remark, runMs, runTime, when } from "./widgets.js";

/** Commands can be megabytes long; no cell shows more than this. */
const COMMAND_LENGTH_MAX = 100;
/** How many rows fetch their reason for waiting, which takes one request each. */
const EXPLAINED_MAX = 5;
/** How many tasks the page fetches to sort them. */
export const SORTED_MAX = 1000;

/** @param {Task} task */
export function taskBadge(task) {
  if (hasEnded(task)) return badge(task.state);
  if (task.cancel_requested) return badge("canceled", "canceling");
  return task.held ? [task.state !== "queued" && [badge(task.state), " "], badge("held")] : badge(task.state);
}

/** @param {string | null | undefined} submitter */
export const userLink = (submitter) => submitter && h("a.quiet", { href: link("tasks", { submitter }) }, submitter);

/**
 * An array's members by state.
 * @param {NonNullable<Task["array"]>} array
 */
function progress(array) {
  const { members, counts } = array;
  const states = TASK_STATES.filter((state) => counts[state]);
  const failed = countIn(counts, "failed");
  return h("span.gauge", { title: states.map((state) => `${number(counts[state] ?? 0)} ${state}`).join(", ") },
    h("span.figures", h("span", `${number(counts.complete ?? 0)} of ${number(members)}`),
      Boolean(counts.queued) && h("span.muted", `${number(counts.queued ?? 0)} queued`),
      failed > 0 && h("span.bad", `${number(failed)} failed`)),
    h("span.progress", { "aria-hidden": "true" }, states.map((state) => h("span", {
      key: state, class: state === "queued" ? null : look(state).tone, style: { "flex-grow": counts[state] },
    }))));
}

/**
 * @param {Task} task
 * @param {boolean} isExplained
 * @param {string} [node]
 */
function title(task, isExplained, node) {
  /** @type {Task | undefined} */
  const details = isExplained ? poll(`v1/tasks/${task.id}`, 3000).data : undefined;
  const wait = !hasEnded(task) && (details?.waiting?.reason ?? task.waits_for);
  const rank = node && task.ranks?.find((each) => each.node === node);
  const command = shorten(commandLine(task.command), COMMAND_LENGTH_MAX);
  const limit = task.out_of_memory ? "out of memory" : hasTimedOut(task) && "timed out";
  const exit = limit || (task.exit_code ? `exit ${task.exit_code}` : null);
  return [
    h("a", { href: link(`tasks/${task.id}`), class: !task.name && "mono" }, task.name ?? command),
    rank && remark(`rank ${rank.rank}`),
    remark(task.state === "failed" && !task.array && exit),
    remark(task.name && !jobNumber(task) && command, "mono"),
    wait && h("div.wait", wait),
  ];
}

/**
 * @typedef {object} Options
 * @property {string} [node] On a node's page, that node; rows then show its rank.
 * @property {(task: Task) => unknown} [explains] The queued tasks whose reasons to wait are fetched.
 * @property {string} [prefix] That of the table's parameters, if its headings sort.
 */

/**
 * @param {Options} options
 * @returns {import("./table.js").Column<Task>[]}
 */
function columns({ node, explains = ({ ranks }) => ranks }) {
  let explainedCount = 0;
  const isExplained = (/** @type {Task} */ task) =>
    task.state === "queued" && Boolean(explains(task)) && explainedCount++ < EXPLAINED_MAX;
  return [
    ["State", "state", taskBadge, (task) => (task.held && task.state === "queued" ? "held" : task.state)],
    ["Task", "main", (task) => title(task, isExplained(task), node), (task) => task.name ?? commandLine(task.command)],
    ["ID", "id muted", (task) =>
      [h("span.mono", shortID(task.id)), remark(jobNumber(task) && `job ${jobNumber(task)}`)]],
    ["User", "short", (task) => userLink(task.submitter), (task) => task.submitter],
    ["Node or progress", "long bare", (task) => (task.array
      ? progress(task.array)
      : task.node && [h("a.quiet", { href: link("tasks", { node: task.node }) }, task.node),
        task.ranks && remark(plural(task.ranks.length, "node"))]),
    ({ array, node: own }) => (array ? (array.counts.complete ?? 0) / array.members : own)],
    ["Submitted", "short number muted", (task) => when(task.submitted), (task) => Date.parse(task.submitted)],
    ["Run time", "short number", runTime, runMs],
  ];
}

/**
 * Shows tasks in the order given.
 * @param {Task[]} tasks
 * @param {Options} options
 */
export const taskTable = (tasks, options = {}) => table(columns(options), tasks, ({ id }) => id, options);

/**
 * Sorts a node's answer of at most `SORTED_MAX` tasks, and says so if there are more.
 * @param {Task[]} tasks
 * @param {Headers | undefined} headers
 * @param {Options} options
 */
export function sortedTasks(tasks, headers, options = {}) {
  const omitted = Number(headers?.get("magpie-omitted") ?? 0);
  return [
    omitted > 0 && h("p.caption.above", `This covers the newest ${number(tasks.length)} of `,
      `${number(tasks.length + omitted)}. Search or filter for others.`),
    sortedTable(columns(options), tasks, ({ id }) => id, options),
  ];
}
