// All schedules, and one schedule with its runs.

import { scheduleButton } from "./actions.js";
import { h } from "./dom.js";
import { poll } from "./poll.js";
import { link } from "./route.js";
import { ownerSwitch } from "./session.js";
import { badge } from "./states.js";
import { sortedTable } from "./table.js";
import { userLink } from "./task-table.js";
import { capitalize, commandLine, number, shorten } from "./text.js";
import { callout, empty, facts, fullTime, heading, loaded, panel, remark, runMs, runTime, when } from "./widgets.js";

/** @param {Run} run */
const runBadge = ({ state = "unknown", skipped = 0 }) =>
  badge(state, skipped > 1 ? `${number(skipped)} skipped` : state);

/** @param {import("./route.js").Route} route */
export function schedulesView({ query: { submitter } }) {
  /** @type {import("./poll.js").Polled<Schedule[]>} */
  const polled = poll("v1/schedules", 2000);
  return [heading("Schedules", ownerSwitch(submitter)), h("section.panel", loaded(polled, (all) => {
    const schedules = all.filter((schedule) => !submitter || schedule.submitter === submitter);
    if (schedules.length === 0) {
      return empty(`No schedules${submitter ? ` of ${submitter}` : ""} yet. Add one:`,
        "client schedule add backup --cron '30 2 * * *' ./backup.sh");
    }
    return sortedTable([
      ["State", "state", ({ state }) => badge(state), ({ state }) => state],
      ["Schedule", "main", ({ id, name, waits_for: waitsFor, command }) => [
        h("a", { href: link(`schedules/${id}`) }, name),
        waitsFor ? remark(waitsFor) : remark(shorten(commandLine(command), 100), "mono"),
      ], ({ name }) => name],
      ["When", "long", (schedule) => [h("span.mono", schedule.cron), remark(schedule.time_zone)]],
      ["User", "short", (schedule) => userLink(schedule.submitter), (schedule) => schedule.submitter],
      ["Last run", "id", ({ last_run: run }) => run && runBadge(run), ({ last_run: run }) => run?.state],
      ["Next run", "short number", (schedule) => when(schedule.next_run), (schedule) => schedule.next_run],
      ["Action", "action", scheduleButton],
    ], schedules, (schedule) => schedule.id);
  }))];
}

/** @param {import("./route.js").Route} route */
export function scheduleView(route) {
  /** @type {import("./poll.js").Polled<Schedule>} */
  const polled = poll(`v1/schedules/${route.id}`, 2000);
  return loaded(polled, (schedule) => [
    heading([h("span.title", schedule.name), badge(schedule.state)], scheduleButton(schedule)),
    schedule.waits_for && callout("warn", capitalize(schedule.waits_for)),
    h("div.columns",
      h("div.stack",
        panel("Runs", null, loaded(poll(`v1/schedules/${schedule.id}/runs`, 2000), runTable))),
      panel("Details", null, facts([
        ["Command", h("code.block", { tabindex: 0 }, shorten(commandLine(schedule.command), 20_000))],
        ["Cron", h("span.mono", schedule.cron)],
        ["Time zone", schedule.time_zone],
        ["Next run", fullTime(schedule.next_run)],
        ["Overlap", schedule.overlap],
        ["User", userLink(schedule.submitter)],
        ["Added", fullTime(schedule.submitted)],
      ]))),
  ]);
}

/** @param {Run[]} runs Oldest first. */
function runTable(runs) {
  if (runs.length === 0) return empty("No run has been due yet.");
  return sortedTable([
    ["State", "id bare", runBadge, ({ state }) => state],
    ["Due", "main", ({ due, task, manual }) => [
      task ? h("a", { href: link(`tasks/${task.id}`) }, fullTime(due ?? task.submitted)) : fullTime(due),
      remark([manual && "started by hand", task?.reason].filter(Boolean).join("; ")),
    ], ({ due, task }) => due ?? task?.submitted],
    ["Node", "short", ({ task }) => task?.node, ({ task }) => task?.node],
    ["Run time", "short number", ({ task }) => task && runTime(task), ({ task }) => task && runMs(task)],
  ], [...runs].reverse(), (run) => run.task?.id ?? `${run.due}`);
}
