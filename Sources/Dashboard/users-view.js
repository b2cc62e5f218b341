// Each submitter's share of the cluster now, and their use of it in the past.

import { h } from "./dom.js";
import { poll } from "./poll.js";
import { withQuery } from "./route.js";
import { userLink } from "./task-table.js";
import { bytes, number, percent, shortNumber } from "./text.js";
import { choices, empty, heading, loaded, meter, paged, panel, table } from "./widgets.js";

const PAGE_SIZE = 50;
/** @type {[string, string][]} */
const PERIODS = [["1h", "1h"], ["24h", "24h"], ["7d", "7d"]];

/** @param {{ submitter?: string }} row */
const user = ({ submitter }) => userLink(submitter) || h("span.muted", "unknown");

/** @param {{ submitter?: string }} row */
const keyOf = ({ submitter }) => submitter ?? "";

/**
 * @param {number} fraction
 * @param {string} text
 */
const bar = (fraction, text) => h("span.bar", meter(fraction), h("span", text));

/**
 * @param {Share[]} shares
 * @param {boolean} isDetailed
 */
export function shareTable(shares, isDetailed) {
  if (shares.length === 0) return empty("Nobody has queued or running tasks.");
  /** @type {import("./widgets.js").Column<Share>[]} */
  const reserved = [
    ["Cores", "short number wide", (row) => number(row.reserved.cpus)],
    ["Memory", "short number wide", (row) => bytes(row.reserved.memory)],
  ];
  return table([
    ["User", "", user],
    ["Share", "", (row) => bar(row.share, percent(row.share))],
    ...(isDetailed ? reserved : []),
    ["Running", "small number", (row) => shortNumber(row.running)],
    ["Queued", "small number", (row) => shortNumber(row.queued)],
  ], shares, keyOf);
}

/** @param {SubmitterUsage[]} rows */
function usageTable(rows) {
  if (rows.length === 0) return empty("No task ran in this period.");
  const most = Math.max(...rows.map((row) => row.core_hours));
  return table([
    ["User", "", user],
    ["Core-hours", "", (row) => bar(row.core_hours / most, number(row.core_hours))],
    ["CPU-hours", "short number wider", (row) => number(row.cpu_hours)],
    ["GiB-hours", "short number wide", (row) => number(row.memory_gib_hours)],
    ["GPU-hours", "short number wide", (row) => number(row.gpu_hours)],
    ["Complete", "small number", (row) => shortNumber(row.tasks.complete ?? 0)],
    ["Failed", "small number", (row) => shortNumber((row.tasks.failed ?? 0) + (row.tasks.lost ?? 0))],
  ], rows, keyOf);
}

/** @param {import("./route.js").Route} route */
export function usersView(route) {
  const [period] = PERIODS.find(([value]) => value === route.query.period) ?? PERIODS[1];
  /** @type {import("./poll.js").Polled<Share[]>} */
  const shares = poll("v1/shares");
  /** @type {import("./poll.js").Polled<{ submitters: SubmitterUsage[] }>} Costly: the node scans all tasks. */
  const usage = poll(withQuery("v1/usage", { since: period }), 30_000);
  const periods = choices("Period", PERIODS, period, (value) => ({ period: value }));
  return [
    heading("Users"),
    panel("Shares now", null, loaded(shares, (rows) => {
      const { shown, pager } = paged(rows, PAGE_SIZE, route);
      return [shareTable(shown, true), pager];
    }), h("p.caption",
      "A share is the largest fraction of any one resource that a user's running tasks reserve. ",
      "At equal priority, the user with the smallest share goes next.")),
    panel("Usage", periods, loaded(usage, ({ submitters }) => {
      const { shown, pager } = paged(submitters, PAGE_SIZE, route, "usage-page");
      return [usageTable(shown), pager];
    })),
  ];
}
