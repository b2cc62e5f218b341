// A list of tasks, as several views show it.

import { h } from "./dom.js";
import { poll } from "./poll.js";
import { link } from "./route.js";
import { badge, failedCount, hasEnded, look, TASK_STATES } from "./states.js";
import { commandLine, number, plural, shorten, shortID } from "./text.js";
import { remark, runTime, table, when } from "./widgets.js";

/** Commands can be megabytes long; no cell shows more than this. */
const COMMAND_LENGTH_MAX = 200;
/** How many rows fetch their reason for waiting, which takes one request each. */
const EXPLAINED_MAX = 5;

/** @param {Task} task */
export const taskBadge = (task) =>
  (task.cancel_requested && !hasEnded(task) ? badge("canceled", "canceling") : badge(task.state));

/** @param {string | null | undefined} submitter */
export const userLink = (submitter) => submitter && h("a.quiet", { href: link("tasks", { submitter }) }, submitter);

/** @param {NonNullable<Task["array"]>} array */
const fractionComplete = ({ members, counts }) => `${number(counts.complete ?? 0)} of ${number(members)}`;

/**
 * An array's members by state.
 * @param {NonNullable<Task["array"]>} array
 */
function progress(array) {
  const { counts } = array;
  const states = TASK_STATES.filter((state) => counts[state]);
  const failed = failedCount(counts);
  return h("span.gauge", { title: states.map((state) => `${number(counts[state] ?? 0)} ${state}`).join(", ") },
    h("span.figures", h("span", fractionComplete(array)),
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
  const failed = task.array && failedCount(task.array.counts);
  const rank = node && task.ranks?.find((each) => each.node === node);
  const command = shorten(commandLine(task.command), COMMAND_LENGTH_MAX);
  const exit = task.out_of_memory ? "out of memory" : task.exit_code ? `exit ${task.exit_code}` : null;
  return [
    h("a", { href: link(`tasks/${task.id}`), class: !task.name && "mono" }, task.name ?? command),
    task.array && remark(fractionComplete(task.array) + (failed ? `, ${number(failed)} failed` : ""), "narrow"),
    rank && remark(`rank ${rank.rank}`),
    remark(task.state === "failed" && !task.array && exit),
    remark(task.name && command, "mono"),
    wait && h("div.wait", wait),
  ];
}

/**
 * @param {Task[]} tasks
 * @param {object} options
 * @param {string} [options.node] On a node's page, that node; rows then show its rank.
 * @param {(task: Task) => unknown} [options.explains] The queued tasks whose reasons to wait are fetched.
 */
export function taskTable(tasks, { node, explains = ({ ranks }) => ranks } = {}) {
  const explained = tasks.filter((task) => task.state === "queued" && explains(task)).slice(0, EXPLAINED_MAX);
  return table([
    ["State", "state", taskBadge],
    ["Task", "", (task) => title(task, explained.includes(task), node)],
    ["ID", "short mono muted wider", (task) => shortID(task.id)],
    ["User", "short wide", (task) => userLink(task.submitter)],
    ["Node or progress", "long wide", (task) => (task.array
      ? progress(task.array)
      : [task.node && h("a.quiet", { href: link("tasks", { node: task.node }) }, task.node),
        task.ranks && remark(plural(task.ranks.length, "node"))])],
    ["Submitted", "short number muted wider", (task) => when(task.submitted)],
    ["Run time", "short number", runTime],
  ], tasks, (task) => task.id);
}
