// A list of tasks, as several views show it.

import { h } from "./dom.js";
import { link } from "./route.js";
import { badge, hasEnded, look, TASK_STATES } from "./states.js";
import { commandLine, number, plural, shorten, shortID } from "./text.js";
import { remark, runTime, table, when } from "./widgets.js";

/** A cell shows less, and a command can have megabytes. */
const COMMAND_LENGTH_MAX = 200;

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
  const failed = (counts.failed ?? 0) + (counts.lost ?? 0);
  return h("span.gauge", { title: states.map((state) => `${number(counts[state] ?? 0)} ${state}`).join(", ") },
    h("span.figures", h("span", fractionComplete(array)),
      failed > 0 && h("span.bad", `${number(failed)} failed`)),
    h("span.progress", { "aria-hidden": "true" }, states.map((state) => h("span", {
      key: state, class: state === "queued" ? null : look(state).tone, style: { "flex-grow": counts[state] },
    }))));
}

/**
 * @param {Task} task
 * @param {string} [node]
 */
function title(task, node) {
  const rank = node && task.ranks?.find((each) => each.node === node);
  const command = shorten(commandLine(task.command), COMMAND_LENGTH_MAX);
  const exit = task.out_of_memory ? "out of memory" : task.exit_code ? `exit ${task.exit_code}` : null;
  return [
    h("a", { href: link(`tasks/${task.id}`), class: !task.name && "mono" }, task.name ?? command),
    task.array && remark(fractionComplete(task.array), "narrow"),
    rank && remark(`rank ${rank.rank}`),
    remark(hasEnded(task) ? task.state === "failed" && !task.array && exit : task.waits_for),
    remark(task.name && command, "mono"),
  ];
}

/**
 * @param {Task[]} tasks
 * @param {string} [node] The node whose page this is; its rank of each task is named.
 */
export const taskTable = (tasks, node) => table([
  ["State", "state", taskBadge],
  ["Task", "", (task) => title(task, node)],
  ["ID", "short mono muted wider", (task) => shortID(task.id)],
  ["User", "short wide", (task) => userLink(task.submitter)],
  ["Node or progress", "long wide", (task) => (task.array
    ? progress(task.array)
    : [task.node && h("a.quiet", { href: link("tasks", { node: task.node }) }, task.node),
      task.ranks && remark(plural(task.ranks.length, "node"))])],
  ["Submitted", "short number muted wider", (task) => when(task.submitted)],
  ["Run time", "short number", runTime],
], tasks, (task) => task.id);
