// Keeps the current view in the URL, as in `#/tasks?state=failed`, so that links and Back work.

import { redraw } from "./frame.js";

/** @typedef {Record<string, string | number | string[] | null | undefined>} Query */
/** @typedef {{ section: string, id: string, query: Record<string, string | undefined> }} Route */

/** @returns {Route} */
export function currentRoute() {
  const [, path, query] = /^#?\/?([^?]*)\??(.*)$/s.exec(location.hash) ?? [];
  const [section, id = ""] = path.split("/");
  // Validate the ID: it comes from an untrusted link and goes into a request's path.
  const isValid = /^[\w-]*$/.test(id);
  return { section: isValid ? section : "invalid", id, query: Object.fromEntries(new URLSearchParams(query)) };
}

/**
 * Adds the parameters that have a value to a path.
 * @param {string} path
 * @param {Query} query
 */
export function withQuery(path, query) {
  const pairs = Object.entries(query).flatMap(([name, values]) =>
    [values ?? ""].flat().filter((value) => value !== "").map((value) => [name, String(value)]));
  const text = new URLSearchParams(pairs).toString().replaceAll("+", "%20");
  return text ? `${path}?${text}` : path;
}

/**
 * The URL of a view.
 * @param {string} path
 * @param {Query} query
 */
export const link = (path, query = {}) => withQuery(`#/${path}`, query);

/**
 * The URL of the current view with some parameters changed.
 * @param {Query} changes
 */
export function linkHere(changes) {
  const { section, id, query } = currentRoute();
  return link(id ? `${section}/${id}` : section, { ...query, ...changes });
}

/**
 * Changes parameters without a new entry in the history, as while the user types.
 * @param {Query} changes
 */
export function replaceQuery(changes) {
  history.replaceState(history.state, "", linkHere(changes));
  redraw();
}
