// All tasks or all arrays, newest first. The node searches and paginates, so the page holds only 50 unless it sorts.

import { runningArraysPanel, tally } from "./attention.js";
import { h, isInUse } from "./dom.js";
import { poll } from "./poll.js";
import { linkHere, withQuery } from "./route.js";
import { access, ownerSwitch } from "./session.js";
import { STATE_GROUPS } from "./states.js";
import { sortOf } from "./table.js";
import { SORTED_MAX, sortedTasks, taskTable } from "./task-table.js";
import { capitalize, jobIDEnd, jobNumber, number, plural } from "./text.js";
import { choices, empty, heading, loaded, searchField, step } from "./widgets.js";

const PAGE_SIZE = 50;
const TYPING_MS = 150;

/** @type {Map<string, string | undefined>} For each page that was reached by "Older", the cursor of the one before. */
const newerCursors = new Map();
/** @type {{ section: string, path: string, page: import("./poll.js").Polled<Task[]> } | null} */
let last = null;

/**
 * The page to show; keeps the old rows while a search loads or the list has the focus or a selection.
 * @param {string} section
 * @param {import("./route.js").Query & { search?: string, limit: number }} query
 */
function steadyPage(section, query) {
  const path = withQuery("v1/tasks", query);
  /** @type {import("./poll.js").Polled<Task[]>} */
  let page = poll(path, query.limit > PAGE_SIZE ? 5000 : 1000, { delayMs: query.search ? TYPING_MS : 0 });
  const end = page.data?.length === 0 && jobIDEnd(query.search ?? "");
  if (end) {
    /** @type {import("./poll.js").Polled<Task[]>} A number that matches nothing else may be a Slurm job's. */
    const jobs = poll(withQuery("v1/tasks", { ...query, search: end }));
    if (jobs.data?.some((task) => jobNumber(task) === query.search)) page = jobs;
  }
  const rows = document.querySelector(".task-list tbody");
  if (!page.data && !page.error && rows && last?.section === section) return { page: last.page, isHeld: false };
  const held = last?.path === path && isInUse(rows) ? last.page.data : undefined;
  const fresh = new Map(page.data?.map((task) => [task.id, task]));
  const isHeld = held !== undefined && (held.length !== fresh.size || held.some(({ id }) => !fresh.has(id)));
  if (isHeld) page = { ...last?.page, data: held.map((task) => fresh.get(task.id) ?? task) };
  last = { section, path, page };
  return { page, isHeld };
}

/**
 * The choice of state, with counts if there is an overview.
 * @param {string} state
 * @param {Overview | undefined} overview
 */
function stateChoices(state, overview) {
  /** @type {[string, import("./dom.js").Child][]} */
  const options = Object.keys(STATE_GROUPS).map((group) => {
    const counts = overview && tally(overview, group);
    return [group, [capitalize(group), counts && h("span.count", " ", number(counts.tasks), counts.members > 0 &&
      h("span", { class: group === "failed" && "bad" }, ` + ${plural(counts.members, "member")}`))]];
  });
  return choices("State", [["", "All"], ...options], state, (value) => ({ state: value, before: null, page: null }));
}

/** @param {import("./route.js").Route} route */
export function tasksView({ section, query }) {
  const { submitter, node, before } = query;
  const filters = { search: query.search?.trim(), submitter, node };
  const state = Object.keys(STATE_GROUPS).find((name) => name === query.state) ?? "";
  const isArrays = section === "arrays";
  const isSorted = Boolean(sortOf("").title);
  const { page, isHeld } = steadyPage(section, {
    limit: isSorted ? SORTED_MAX : PAGE_SIZE, order: "newest", stale: "true", kind: isArrays ? "array" : null,
    ...filters, state: STATE_GROUPS[state], before: isSorted ? null : before,
  });
  const isNarrowed = Boolean(filters.search || submitter || node);
  const chip = (/** @type {string} */ name, /** @type {string} */ title) => query[name] && h("a.button.chip", {
    href: linkHere({ [name]: null, before: null }), "aria-label": `Remove the filter ${title} ${query[name]}`,
  }, `${title}: ${query[name]} ×`);
  const arrays = (state === "failed" || state === "queued") && !before && runningArraysPanel(state, filters);
  const nothing = () => {
    if (arrays) return empty(`No other ${section} match.`);
    if (isNarrowed || state || before) return empty(`No ${section} match. Change the search or the filters.`);
    return isArrays
      ? empty("No arrays yet. An array runs one command many times:", "client run --array 1-100 ./sim.sh")
      : empty("No tasks yet. Submit one:", "client run echo hello");
  };
  return [
    heading(capitalize(section), ownerSwitch(submitter)),
    h("div.toolbar",
      searchField("Search name, command, label or ID", query.search),
      stateChoices(state, isArrays || isNarrowed ? undefined : poll("v1/overview").data),
      submitter !== access().data?.name && chip("submitter", "User"), chip("node", "Node")),
    arrays,
    h("section.panel.task-list", loaded(page, (tasks) => {
      if (tasks.length === 0) return [nothing(), before && pager(0, page.headers, before, isHeld)];
      if (isSorted) return sortedTasks(tasks, page.headers);
      // Nested as in `sortedTasks`, so that a heading keeps the focus.
      return [null, [taskTable(tasks.slice(0, PAGE_SIZE), { prefix: "" }),
        pager(tasks.length, page.headers, before, isHeld)]];
    })),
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
