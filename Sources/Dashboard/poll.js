// Keeps the data of the current view fresh.
//
// A view calls `poll` for what it shows, each time it is drawn. What the last drawing asked for is fetched again and
// again, one request at a time for each address; everything else rests.

import { APIError, asAPIError, authenticationError, request } from "./api.js";
import { redraw } from "./frame.js";

/**
 * The last answer from one address. `data` stays when a later request fails.
 * @template T
 * @typedef {{ data?: T, headers?: Headers, error?: APIError, updated?: number }} Polled
 */
/** @typedef {{ result: Polled<any>, everyMs: number, due: number, abort: AbortController | null }} Source */

/** A node that takes longer counts as unreachable. */
const TIMEOUT_MS = 10_000;
const RETRY_MS = 2000;
const TICK_MS = 100;
/** How many answers are kept, so that Back shows its view at once. */
const SOURCES_MAX = 40;

/** @type {Map<string, Source>} By last use. */
const sources = new Map();
/** @type {Set<Source>} */
let wanted = new Set();
let clockOffset = 0;
/** @type {number | null} */
let stoppedClock = null;

/** The time by the node's clock. */
export const now = () => stoppedClock ?? Date.now() + clockOffset;

/** Whether the page says that its data is stale. */
export const isStale = () => stoppedClock !== null;

/**
 * Stops the clock while the data is stale, so that tasks do not seem to run on.
 * @param {boolean} value
 */
export function setStale(value) {
  stoppedClock = value ? now() : null;
}

/**
 * Returns the last answer from an address, and keeps it fresh.
 * @param {string} path
 * @param {number} everyMs
 * @param {number} delayMs How long the first request waits, as for the next key of a search.
 * @returns {Polled<any>}
 */
export function poll(path, everyMs = 1000, delayMs = 0) {
  const source = sources.get(path) ?? { result: {}, everyMs, due: performance.now() + delayMs, abort: null };
  sources.delete(path);
  sources.set(path, source);
  if (everyMs < source.everyMs && source.result.data) source.due = Math.min(source.due, nextDue(everyMs));
  source.everyMs = wanted.has(source) ? Math.min(source.everyMs, everyMs) : everyMs;
  wanted.add(source);
  return source.result;
}

/**
 * Runs a drawing of the page, and then polls what it asked for.
 * @param {() => void} draw
 */
export function pollWhatIsUsed(draw) {
  wanted = new Set();
  draw();
  for (const [path, source] of sources) {
    if (wanted.has(source)) continue;
    source.abort?.abort("unused");
    if (sources.size > SOURCES_MAX) sources.delete(path);
  }
  tick();
}

/** Fetches everything again now, as after a change. */
export function refresh() {
  for (const source of sources.values()) source.due = 0;
  tick();
}

function tick() {
  if (document.hidden || authenticationError()) return;
  for (const [path, source] of sources) {
    if (wanted.has(source) && !source.abort && source.due <= performance.now()) load(path, source);
  }
}

/**
 * Requests fall on whole seconds, so that their answers are drawn together.
 * @param {number} waitMs
 */
const nextDue = (waitMs) => Math.round((performance.now() + waitMs) / 1000) * 1000;

/**
 * @param {string} path
 * @param {Source} source
 */
async function load(path, source) {
  const abort = new AbortController();
  const timer = setTimeout(() => abort.abort(), TIMEOUT_MS);
  const began = performance.now();
  source.abort = abort;
  try {
    const response = await request(path, { signal: abort.signal });
    const data = await response.json();
    // An answer can only be late, so the largest offset is the best one, unless a clock was set.
    const offset = data.now_ms - Date.now();
    if (offset > clockOffset || offset < clockOffset - TIMEOUT_MS) clockOffset = offset;
    source.result = { data, headers: response.headers, updated: Date.now() };
    // A slow node gets as much rest as it needed for the answer.
    source.due = nextDue(Math.max(source.everyMs, performance.now() - began));
  } catch (error) {
    if (abort.signal.reason !== "unused") {
      const timeout = new APIError(0, "timeout", `the node did not answer within ${TIMEOUT_MS / 1000} seconds`);
      source.result = { ...source.result, error: abort.signal.aborted ? timeout : asAPIError(error) };
      source.due = nextDue(RETRY_MS);
    }
  }
  clearTimeout(timer);
  source.abort = null;
  redraw();
}

setInterval(tick, TICK_MS);
