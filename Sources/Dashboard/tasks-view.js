// All tasks or all arrays, newest first. The node searches and paginates, so the page holds only 50.

import { failingArraysPanel } from "./attention.js";
import { h, isInUse } from "./dom.js";
import { poll } from "./poll.js";
import { linkHere, withQuery } from "./route.js";
import { failedCount } from "./states.js";
import { taskTable } from "./task-table.js";
import { capitalize, number, plural } from "./text.js";
import { choices, empty, heading, loaded, searchField, step } from "./widgets.js";

const PAGE_SIZE = 50;
const TYPING_MS = 150;
/** @type {Record<string, string[]>} */
const FILTERS = {
  queued: ["queued"], running: ["claimed", "running"], complete: ["complete"], failed: ["failed", "lost"],
  canceled: ["canceled"],
};

/** @type {Map<string, string | undefined>} For each page that was reached by "Older", the cursor of the one before. */
const newerCursors = new Map();
/** @type {{ section: string, path: string, page: import("./poll.js").Polled<Task[]> } | null} */
let last = null;

/**
 * The page to show; keeps the old rows while a search loads or the list has the focus or a selection.
 * @param {string} section
 * @param {string} path
 * @param {number} delayMs
 */
function steadyPage(section, path, delayMs) {
  /** @type {import("./poll.js").Polled<Task[]>} */
  let page = poll(path, 1000, delayMs);
  const rows = document.querySelector(".task-list tbody");
  if (!page.data && !page.error && rows && last?.section === section) return { page: last.page, isHeld: false };
  const held = last?.path === path && isInUse(rows) ? last.page.data : undefined;
  const fresh = new Map(page.data?.map((task) => [task.id, task]));
  const isHeld = held !== undefined && (held.length !== fresh.size || held.some(({ id }) => !fresh.has(id)));
  if (isHeld) page = { ...last?.page, data: held.map((task) => fresh.get(task.id) ?? task) };
  last = { section, path, page };
  return { page, isHeld };
}

/** @param {import("./route.js").Route} route */
export function tasksView({ section, query }) {
  const { search, submitter, node, before } = query;
  const state = Object.keys(FILTERS).find((name) => name === query.state) ?? "";
  const isArrays = section === "arrays";
  const path = withQuery("v1/tasks", {
    limit: PAGE_SIZE, order: "newest", stale: "true", kind: isArrays ? "array" : null,
    search: search?.trim(), state: FILTERS[state], submitter, node, before,
  });
  const { page, isHeld } = steadyPage(section, path, search ? TYPING_MS : 0);
  const isNarrowed = Boolean(search || submitter || node);
  /** @type {Overview | undefined} */
  const overview = isArrays || isNarrowed ? undefined : poll("v1/overview").data;
  const counts = overview?.tasks;
  const failedMembers = failedCount(overview?.members ?? {});
  /** @type {[string, import("./dom.js").Child][]} */
  const options = Object.entries(FILTERS).map(([name, states]) => [name, [
    capitalize(name),
    counts && h("span.count", " ", number(states.reduce((sum, each) => sum + (counts[each] ?? 0), 0))),
    name === "failed" && failedMembers > 0 && h("span.count.bad", ` + ${plural(failedMembers, "member")}`),
  ]]);
  const chip = (/** @type {string} */ name, /** @type {string} */ title) => query[name] && h("a.button.chip", {
    href: linkHere({ [name]: null, before: null }), "aria-label": `Remove the filter ${title} ${query[name]}`,
  }, `${title}: ${query[name]} ×`);
  const failing = state === "failed" && !before && failingArraysPanel({ search: search?.trim(), submitter, node });
  const nothing = () => {
    if (failing) return empty(`No other ${section} ${isNarrowed ? "match" : "have failed"}.`);
    if (isNarrowed || state || before) return empty(`No ${section} match. Change the search or the filters.`);
    return isArrays
      ? empty("No arrays yet. An array runs one command many times:", "client run --array 1-100 ./sim.sh")
      : empty("No tasks yet. Submit one:", "client run echo hello");
  };
  return [
    heading(capitalize(section)),
    h("div.toolbar",
      searchField("Search name, command, label or ID", search),
      choices("State", [["", "All"], ...options], state, (value) => ({ state: value, before: null })),
      chip("submitter", "User"), chip("node", "Node")),
    failing,
    h("section.panel.task-list", loaded(page, (tasks) => [
      tasks.length > 0 ? taskTable(tasks) : nothing(),
      (tasks.length > 0 || before) && pager(tasks.length, page.headers, before, isHeld),
    ])),
  ];
}

/**
 * @param {number} count
 * @param {Headers | undefined} headers
 * @param {string | undefined} before
 * @param {boolean} isHeld
 */
function pager(count, headers, before, isHeld) {
  const next = headers?.get("magpie-next");
  const total = count + Number(headers?.get("magpie-omitted") ?? 0);
  const remember = () => next && newerCursors.set(next, before);
  return h("footer", { onclick: remember },
    h("span", `${number(count)} of ${number(total)}`, isHeld && " · paused while you are in the list"),
    (next || before) && [
      step("Newest", before !== undefined && { before: null }),
      step("Newer", before !== undefined && newerCursors.has(before) && { before: newerCursors.get(before) }),
      step("Older", Boolean(next) && { before: next }),
    ]);
}
