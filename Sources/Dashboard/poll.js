// Keeps the data of the current view fresh.
//
// A view calls `poll` for its data each time it is drawn. Only the URLs used by the last draw are polled, with one
// request at a time for each.

import { APIError, asAPIError, authenticationError, request } from "./api.js";
import { redraw } from "./frame.js";

/**
 * The last reply from one URL. `data` stays when a later request fails.
 * @template T
 * @typedef {{ data?: T, headers?: Headers, error?: APIError, updated?: number }} Polled
 */
/**
 * @typedef {{ result: Polled<any>, everyMs: number, timeoutMs: number, due: number, abort: AbortController | null }}
 *   Source
 */

/** A node that takes longer counts as unreachable. */
const TIMEOUT_MS = 10_000;
const RETRY_MS = 2000;
const TICK_MS = 100;
/** How many answers are kept, so that Back shows its view at once. */
const SOURCES_MAX = 40;

/** @type {Map<string, Source>} Ordered by last use. */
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
 * Returns the last reply from a URL, and keeps polling it.
 * @param {string} path
 * @param {number} everyMs
 * @param {object} options
 * @param {number} [options.delayMs] The delay of the first request, as for debouncing a search.
 * @param {number} [options.timeoutMs] How long an answer may take.
 * @returns {Polled<any>}
 */
export function poll(path, everyMs = 1000, { delayMs = 0, timeoutMs = TIMEOUT_MS } = {}) {
  const source = sources.get(path) ?? { result: {}, everyMs, timeoutMs, due: performance.now() + delayMs, abort: null };
  sources.delete(path);
  sources.set(path, source);
  if (everyMs < source.everyMs && source.result.data) source.due = Math.min(source.due, nextDue(everyMs));
  source.everyMs = wanted.has(source) ? Math.min(source.everyMs, everyMs) : everyMs;
  wanted.add(source);
  return source.result;
}

/**
 * Draws the page, and then polls the URLs that it used.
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
 * Aligns requests to whole seconds, so that their replies are drawn together.
 * @param {number} waitMs
 */
const nextDue = (waitMs) => Math.round((performance.now() + waitMs) / 1000) * 1000;

/**
 * @param {string} path
 * @param {Source} source
 */
async function load(path, source) {
  const abort = new AbortController();
  const timer = setTimeout(() => abort.abort(), source.timeoutMs);
  const began = performance.now();
  // A task may end during the request, and be polled more rarely from then on. This answer would miss its end.
  const { everyMs } = source;
  source.abort = abort;
  try {
    const response = await request(path, { signal: abort.signal });
    const data = await response.json();
    // Latency makes the clock offset look smaller, so keep the largest seen, unless a clock jumped.
    const offset = data.now_ms - Date.now();
    if (offset > clockOffset || offset < clockOffset - TIMEOUT_MS) clockOffset = offset;
    source.result = { data, headers: response.headers, updated: Date.now() };
    // Wait at least as long as the request took, to spare a slow node.
    source.due = nextDue(Math.max(Math.min(everyMs, source.everyMs), performance.now() - began));
  } catch (error) {
    if (abort.signal.reason !== "unused") {
      const timeout = new APIError(0, "timeout", `the node did not answer within ${source.timeoutMs / 1000} seconds`);
      source.result = { ...source.result, error: abort.signal.aborted ? timeout : asAPIError(error) };
      source.due = nextDue(RETRY_MS);
    }
  }
  clearTimeout(timer);
  source.abort = null;
  redraw();
}

setInterval(tick, TICK_MS);
