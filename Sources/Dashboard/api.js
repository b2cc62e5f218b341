// Sends requests to the node. All addresses are relative, so the page works below any prefix.

import { redraw } from "./frame.js";

const TOKEN_KEY = "magpie-token";
/** A POST may wait for other nodes; the node's own timeout is shorter. */
const POST_TIMEOUT_MS = 60_000;

/** A request that failed. */
export class APIError extends Error {
  /**
   * @param {number} status The HTTP status, or 0 if there was no answer.
   * @param {string} code
   * @param {string} message
   */
  constructor(status, code, message) {
    super(message);
    this.status = status;
    this.code = code;
  }

  /** Whether the node was not reached, directly or by `client dashboard`. */
  get isUnreachable() {
    return this.status === 0 || (this.status === 502 && this.code === "unreachable");
  }
}

/**
 * Treats any failure other than the node's own answer as a broken connection.
 * @param {unknown} error
 */
export const asAPIError = (error) =>
  error instanceof APIError ? error : new APIError(0, "unreachable", "the node did not answer");

/** @type {APIError | null} */
let refusal = null;

/** Why the node refused this page's credentials. Polling then stops, as nodes rate-limit wrong tokens. */
export const authenticationError = () => refusal;

export const hasToken = () => sessionStorage.getItem(TOKEN_KEY) !== null;

/**
 * Keeps an API token until the tab closes, or forgets it. Reloads, so that no data of the last caller remains.
 * @param {string | null} token
 */
export function setToken(token) {
  if (token === null) sessionStorage.removeItem(TOKEN_KEY);
  else sessionStorage.setItem(TOKEN_KEY, token);
  location.reload();
}

/**
 * Sends a request, and throws an `APIError` unless it succeeds.
 * @param {string} path
 * @param {RequestInit} options
 */
export async function request(path, options = {}) {
  const headers = new Headers(options.headers);
  if (hasToken()) headers.set("Authorization", `Bearer ${sessionStorage.getItem(TOKEN_KEY)}`);
  const response = await fetch(path, { ...options, headers, cache: "no-store" }).catch((cause) => {
    throw asAPIError(cause);
  });
  if (response.ok) return response;
  const body = (await response.json().catch(() => null))?.error;
  const error = new APIError(response.status, body?.code ?? "", body?.message ?? `HTTP status ${response.status}`);
  if (response.status === 401) {
    refusal = error;
    redraw();
  }
  throw error;
}

/**
 * Sends a POST and returns the reply.
 * @param {string} path
 * @param {object} [body]
 * @returns {Promise<any>}
 */
export async function post(path, body) {
  const abort = new AbortController();
  const timer = setTimeout(() => abort.abort(), POST_TIMEOUT_MS);
  try {
    const headers = { "Content-Type": "application/json" };
    const response = await request(path, { method: "POST", headers, body: JSON.stringify(body), signal: abort.signal });
    return await response.json().catch(() => null);
  } finally {
    clearTimeout(timer);
  }
}
