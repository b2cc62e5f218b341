// The styles of states. Each has an icon as well as a colour, the same in text and in charts.

import { h } from "./dom.js";
import { number } from "./text.js";

/** SVG icon paths in a 12 by 12 box. */
export const SIGNS = {
  tick: "M2.5 6.5l2.5 2.5 4.5-5.5",
  play: "M3.5 2.5v7l6-3.5z",
  ring: "M6 2.5a3.5 3.5 0 1 0 .01 0",
  cross: "M3 3l6 6M9 3l-6 6",
  dash: "M3 6h6",
  alert: "M6 2v4.5M6 9.5v.01",
  pause: "M4 3v6M8 3v6",
  down: "M6 2v7.5M3 6.5l3 3 3-3",
};

/** The state shown for an attempt or rank that was claimed but whose program has not run. */
export const NOT_STARTED = "not started";

/** @typedef {"good" | "busy" | "bad" | "warn" | "idle"} Tone */
/** @type {Record<string, [Tone, keyof SIGNS] | undefined>} */
const LOOKS = {
  queued: ["idle", "ring"], claimed: ["idle", "ring"], starting: ["idle", "ring"], running: ["busy", "play"],
  complete: ["good", "tick"], failed: ["bad", "cross"], lost: ["warn", "alert"], preempted: ["warn", "pause"],
  waiting: ["idle", "ring"], ready: ["idle", "ring"], [NOT_STARTED]: ["idle", "ring"],
  alive: ["good", "tick"], suspect: ["warn", "alert"], dead: ["bad", "cross"],
  draining: ["warn", "down"], drained: ["idle", "pause"],
  active: ["good", "tick"], paused: ["idle", "pause"], held: ["warn", "pause"],
  healthy: ["good", "tick"], unhealthy: ["bad", "cross"], stale: ["warn", "alert"],
};

/** The states of tasks, in the order of a progress bar. */
export const TASK_STATES = ["complete", "failed", "lost", "canceled", "running", "claimed", "queued"];

/** @param {{ state: string }} task */
export const hasEnded = ({ state }) => ["complete", "failed", "lost", "canceled"].includes(state);

/** @param {Task} task */
export const hasTimedOut = ({ causes }) => causes?.includes("timed_out");

/** @type {Record<string, string[]>} The states that are counted and listed together. */
export const STATE_GROUPS = {
  queued: ["queued"], running: ["claimed", "running"], complete: ["complete"], failed: ["failed", "lost"],
  canceled: ["canceled"],
};

/**
 * @param {Counts} counts
 * @param {string} group
 */
export const countIn = (counts, group) => STATE_GROUPS[group].reduce((sum, state) => sum + (counts[state] ?? 0), 0);

/**
 * The seconds that a task may run. Its spec keeps the limit that it was submitted with.
 * @param {Task} task
 */
export const timeLimit = ({ timeout_seconds: seconds, changes, spec }) =>
  seconds ?? (changes?.some(({ option }) => option === "timeout") ? undefined : spec?.timeout_seconds);

/** @param {string} state */
export function look(state) {
  const [tone, sign] = LOOKS[state] ?? ["idle", "dash"];
  return { tone, sign: SIGNS[sign] };
}

/** @param {string} path */
export const icon = (path) => h("svg.icon", { viewBox: "0 0 12 12", "aria-hidden": "true" }, h("path", { d: path }));

/**
 * @param {string} state
 * @param {string} text
 */
export function badge(state, text = state) {
  const { tone, sign } = look(state);
  return h("span.badge", { class: tone }, icon(sign), text);
}

/**
 * The states that occur, with their counts.
 * @param {Counts} counts
 */
export const legend = (counts, hasFigures = true) =>
  h("div.legend", [...TASK_STATES, "preempted", NOT_STARTED].map((state) =>
    Boolean(counts[state]) && badge(state, hasFigures ? `${number(counts[state] ?? 0)} ${state}` : state)));

/**
 * A node's state, or its drain state if it is alive and has one.
 * @param {ClusterNode} node
 */
export const nodeState = (node) => (node.state === "alive" && node.drain ? node.drain.state : node.state);

/** @param {ClusterNode} node */
export const isUp = (node) => node.state === "alive" || node.state === "suspect";

/** @param {ClusterNode} node */
export const isMember = (node) => node.state !== "left" && node.state !== "evicted";
