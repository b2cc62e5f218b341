// Draws the page: the top bar, the stale-data warning, and the view that the URL selects.

import { actionOverlays } from "./actions.js";
import { authenticationError, hasToken, setToken } from "./api.js";
import { dataView } from "./data-view.js";
import { h, render } from "./dom.js";
import { releaseTails } from "./failed-members.js";
import { releaseFile } from "./file-view.js";
import { onRedraw, redraw } from "./frame.js";
import { releaseLog } from "./log-panel.js";
import { nodesView, nodeView } from "./nodes-view.js";
import { overviewView } from "./overview-view.js";
import { poll, pollWhatIsUsed, setStale } from "./poll.js";
import { currentRoute, link } from "./route.js";
import { schedulesView, scheduleView } from "./schedules-view.js";
import { access, isServedByClient, signIn } from "./session.js";
import { badge } from "./states.js";
import { taskView } from "./task-view.js";
import { tasksView } from "./tasks-view.js";
import { capitalize, clock } from "./text.js";
import { timelineView } from "./timeline-view.js";
import { usersView } from "./users-view.js";
import { callout, heading, loaded } from "./widgets.js";

/** @typedef {import("./route.js").Route} Route */
/** @typedef {(route: Route) => import("./dom.js").Child} ViewFunction */

/** @type {{ path: string, title: string, list: ViewFunction, item?: ViewFunction }[]} */
const SECTIONS = [
  { path: "", title: "Overview", list: overviewView },
  { path: "tasks", title: "Tasks", list: tasksView, item: taskView },
  { path: "arrays", title: "Arrays", list: tasksView },
  { path: "timeline", title: "Timeline", list: timelineView },
  { path: "nodes", title: "Nodes", list: nodesView, item: nodeView },
  { path: "schedules", title: "Schedules", list: schedulesView, item: scheduleView },
  { path: "data", title: "Data", list: dataView },
  { path: "users", title: "Users", list: usersView },
];

const root = /** @type {HTMLElement} */ (document.getElementById("page"));
/** @type {Map<number, number>} The scroll position of each entry in the history, for Back. */
const scrollPositions = new Map();
/** @type {{ view: string, part: string, entry: number } | null} */
let drawn = null;

const focusMain = () => document.querySelector("main")?.focus({ preventScroll: true });

/** @param {Route} route */
function content(route) {
  const section = SECTIONS.find(({ path }) => path === route.section);
  const view = route.id ? section?.item : section?.list;
  return view ? view(route) : [heading("No such page"), h("a", { href: link("") }, "Go to the overview.")];
}

/**
 * @param {Route} route
 * @param {import("./dom.js").Child} status
 */
const topBar = (route, status) => h("header.top",
  h("button.skip", { type: "button", onclick: focusMain }, "Skip to content"),
  h("span.brand", h("img", { src: "icon.svg", alt: "" }), "Magpie"),
  h("nav", { "aria-label": "Views" }, status && SECTIONS.map(({ path, title }) =>
    h("a", { href: link(path), "aria-current": path === route.section && "page" }, title))),
  h("div.controls", status));

/** @param {import("./poll.js").Polled<Health>} health */
function staleWarning({ error, updated }) {
  const isClientGone = error?.status === 0 && error.code !== "timeout" && isServedByClient;
  const advice = isClientGone ? " Check that 'client dashboard' still runs." : "";
  return h("div.stale-warning", { role: "alert" }, error && callout("warn",
    h("strong", updated ? `This data is stale: last updated at ${clock(updated)}. ` : "No data. "),
    `${capitalize(error.message).replace(/\.$/, "")}.${advice} The page keeps trying.`));
}

/** @param {Route} route */
function page(route) {
  const main = (/** @type {import("./dom.js").Child} */ children, isStale = false) =>
    h("main", { key: `${route.section}/${route.id}`, tabindex: -1, class: isStale && "stale" }, children);
  const refusal = authenticationError();
  if (refusal) return [topBar(route, null), null, main(signIn(refusal))];
  // Send no other request until the node has authenticated the caller.
  const caller = access();
  if (!caller.data) return [topBar(route, null), null, main(loaded(caller, () => null))];

  /** @type {import("./poll.js").Polled<Health>} */
  const health = poll("v1/health", 2000);
  /** @type {Overview | undefined} Polling it also syncs the clock. */
  const overview = poll("v1/overview", 30_000).data;
  const isStale = health.error !== undefined;
  setStale(isStale);
  const state = isStale ? "stale" : health.data && (health.data.healthy ? "healthy" : "unhealthy");
  const { name, role } = caller.data;
  const status = [
    h("span.muted.caller", `${name ?? ""} (${role})`, overview && ` on ${overview.node}`),
    state && h("a", { href: link("") }, badge(state)),
    hasToken() && h("button", { type: "button", onclick: () => setToken(null) }, "Sign out"),
  ];
  return [topBar(route, status), staleWarning(health), main(content(route), isStale), actionOverlays()];
}

function draw() {
  const route = currentRoute();
  const view = `${route.section}/${route.id}`;
  const part = `${route.query.before}/${route.query.page}/${route.query.failed}`;
  if (!history.state) history.replaceState({ entry: Math.random() }, "");
  const { entry } = history.state;
  if (drawn) scrollPositions.set(drawn.entry, scrollY);
  const focused = document.activeElement;

  pollWhatIsUsed(() => render(root, page(route)));
  releaseLog();
  releaseTails();
  releaseFile();

  const title = root.querySelector("h1")?.firstChild?.textContent;
  const fullTitle = title ? `${title} · Magpie` : "Magpie";
  if (document.title !== fullTitle) document.title = fullTitle;
  const isNewView = drawn !== null && drawn.view !== view;
  if (isNewView || (drawn && drawn.part !== part)) scrollTo(0, scrollPositions.get(entry) ?? 0);
  if (isNewView || (focused && !focused.isConnected && document.activeElement === document.body)) focusMain();
  drawn = { view, part, entry };
}

/** @param {KeyboardEvent} event */
function focusSearchOnSlash(event) {
  const isTyping = event.target instanceof Element && event.target.closest("input, select, dialog");
  const field = /** @type {HTMLElement | null} */ (document.querySelector("input.search"));
  if (event.key !== "/" || event.ctrlKey || event.metaKey || isTyping || !field) return;
  event.preventDefault();
  field.focus();
}

history.scrollRestoration = "manual";
addEventListener("hashchange", redraw);
addEventListener("resize", redraw);
addEventListener("keydown", focusSearchOnSlash);
matchMedia("(prefers-color-scheme: dark)").addEventListener("change", redraw);
document.addEventListener("visibilitychange", () => {
  releaseLog();
  redraw();
});
onRedraw(draw);
redraw();
