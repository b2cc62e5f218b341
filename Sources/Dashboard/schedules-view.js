// All schedules, and one schedule with its runs.

import { scheduleButton } from "./actions.js";
import { h } from "./dom.js";
import { poll } from "./poll.js";
import { link } from "./route.js";
import { badge } from "./states.js";
import { userLink } from "./task-table.js";
import { capitalize, commandLine, number, shorten } from "./text.js";
import {
  callout, empty, facts, fullTime, heading, loaded, paged, panel, remark, runTime, table, when,
} from "./widgets.js";

const PAGE_SIZE = 50;

/** @param {Run} run */
const runBadge = ({ state = "unknown", skipped = 0 }) =>
  badge(state, skipped > 1 ? `${number(skipped)} skipped` : state);

/** @param {import("./route.js").Route} route */
export function schedulesView(route) {
  /** @type {import("./poll.js").Polled<Schedule[]>} */
  const polled = poll("v1/schedules", 2000);
  return [heading("Schedules"), h("section.panel", loaded(polled, (schedules) => {
    if (schedules.length === 0) {
      return empty("No schedules yet. Add one:", "client schedule add backup --cron '30 2 * * *' ./backup.sh");
    }
    const { shown, pager } = paged(schedules, PAGE_SIZE, route);
    return [table([
      ["State", "state", (schedule) => badge(schedule.state)],
      ["Schedule", "", ({ id, name, waits_for: waitsFor, command }) => [
        h("a", { href: link(`schedules/${id}`) }, name),
        waitsFor ? remark(waitsFor) : remark(shorten(commandLine(command), 200), "mono"),
      ]],
      ["When", "long wide", (schedule) => [h("span.mono", schedule.cron), remark(schedule.time_zone)]],
      ["User", "short wider", (schedule) => userLink(schedule.submitter)],
      ["Last run", "state wide", (schedule) => schedule.last_run && runBadge(schedule.last_run)],
      ["Next run", "short number", (schedule) => when(schedule.next_run)],
      ["Action", "action wide", scheduleButton],
    ], shown, (schedule) => schedule.id), pager];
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
        panel("Runs", null, loaded(poll(`v1/schedules/${schedule.id}/runs`, 2000), (runs) => runTable(runs, route)))),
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

/**
 * @param {Run[]} runs Oldest first.
 * @param {import("./route.js").Route} route
 */
function runTable(runs, route) {
  if (runs.length === 0) return empty("No run has been due yet.");
  const { shown, pager } = paged([...runs].reverse(), PAGE_SIZE, route);
  return [table([
    ["State", "state", runBadge],
    ["Due", "", ({ due, task, manual }) => [
      task ? h("a", { href: link(`tasks/${task.id}`) }, fullTime(due ?? task.submitted)) : fullTime(due),
      remark([manual && "started by hand", task?.reason].filter(Boolean).join("; ")),
    ]],
    ["Node", "short wide", ({ task }) => task?.node],
    ["Run time", "short number wide", ({ task }) => task && runTime(task)],
  ], shown, (run) => run.task?.id ?? `${run.due}`), pager];
}
