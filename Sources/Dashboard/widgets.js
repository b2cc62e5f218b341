// The parts that several views are made of.

import { h } from "./dom.js";
import { isStale, now } from "./poll.js";
import { link, linkHere, replaceQuery } from "./route.js";
import { icon, SIGNS } from "./states.js";
import { capitalize, dateTime, duration, number, relative, shortID } from "./text.js";

/** @typedef {import("./dom.js").Child} Child */

/**
 * A view's heading, with controls at its right.
 * @param {Child} title
 * @param {Child[]} controls
 */
export const heading = (title, ...controls) => h("div.heading", h("h1", title), h("div.controls", controls));

/**
 * @param {string} title
 * @param {Child} controls
 * @param {Child[]} content
 */
export const panel = (title, controls, ...content) =>
  h("section.panel", { "aria-label": title }, h("header", h("h2", title), h("div.controls", controls)), content);

/**
 * A message that stands out.
 * @param {import("./states.js").Tone} tone
 * @param {Child[]} content
 */
export const callout = (tone, ...content) =>
  h("div.callout", { class: tone, role: tone === "bad" ? "alert" : null },
    icon(tone === "bad" ? SIGNS.cross : SIGNS.alert), h("div", content));

/**
 * Says that there is nothing to show, and what to do.
 * @param {string} text
 * @param {string} [command]
 */
export const empty = (text, command) => h("div.empty", h("p", text), command && h("code", command));

/**
 * Shows polled data once it is there, and the node's error if it sent one.
 * @template T
 * @param {import("./poll.js").Polled<T>} polled
 * @param {(data: T) => Child} show
 * @returns {Child}
 */
export function loaded({ data, error }, show) {
  // Don't repeat the page-wide "unreachable" warning, but do show a lone request's timeout.
  const isCovered = data && error?.isUnreachable && (isStale() || error.code !== "timeout");
  const failure = error && !isCovered && callout("bad", capitalize(error.message));
  if (data === undefined) return [failure || h("div.empty.loading", "Loading…")];
  return [failure, show(data)];
}

/**
 * Muted text after a name in a table.
 * @param {string | null | undefined | false} text
 * @param {string} [classes]
 */
export const remark = (text, classes) => text && [" ", h("span.remark", { class: classes }, text)];

/**
 * Names and values; those without a value are left out.
 * @param {[string, Child][]} pairs
 */
export const facts = (pairs) =>
  h("dl.facts", pairs.map(([name, value]) => Boolean(value) && h("div", h("dt", name), h("dd", value))));

/** @param {string} id */
export const taskLink = (id) => h("a.mono", { href: link(`tasks/${id}`) }, shortID(id));

/**
 * Labels, each a link to the search for it in a view.
 * @param {string} section
 * @param {string[]} labels
 */
export const labelLinks = (section, labels) =>
  labels.length > 0 && labels.map((label) => h("a.tag", { href: link(section, { search: label }) }, label));

/**
 * Links that set one parameter of the view.
 * @param {string} label
 * @param {[string, Child][]} options Values and their titles.
 * @param {string} current
 * @param {(value: string) => import("./route.js").Query} changes
 */
export const choices = (label, options, current, changes) =>
  h("nav.choices", { "aria-label": label }, options.map(([value, title]) =>
    h("a", { href: linkHere(changes(value)), "aria-current": value === current && "true" }, title)));

/** @type {Record<string, number>} */
export const RANGE_SECONDS = { "5m": 300, "15m": 900, "1h": 3600, "4h": 14_400, "24h": 86_400 };

/** @param {import("./route.js").Route} route */
export const rangeOf = ({ query }) => Object.keys(RANGE_SECONDS).find((range) => range === query.range) ?? "15m";

/** @param {string} current */
export const rangeChoices = (current) =>
  choices("Time range", Object.keys(RANGE_SECONDS).map((range) => [range, range]), current, (range) => ({ range }));

/**
 * The field for the parameter `search`. Typing returns to the first page.
 * @param {string} label
 * @param {string} value
 */
export const searchField = (label, value = "") => h("input.search", {
  type: "search", "aria-label": label, placeholder: label, value, maxlength: 200, spellcheck: "false",
  oninput: (/** @type {{ target: HTMLInputElement }} */ { target }) =>
    replaceQuery({ search: target.value, before: null, page: null }),
});

/**
 * A link styled as a button, which keeps its place and focus while disabled.
 * @param {string} title
 * @param {import("./route.js").Query | false} changes
 */
export const step = (title, changes) => h("a.button", {
  href: changes && linkHere(changes), role: "link", tabindex: changes ? null : -1, "aria-disabled": !changes && "true",
}, title);

/**
 * The page of a list that the URL selects, and links to the adjacent pages.
 * @template T
 * @param {{ length: number, slice: (from: number, to: number) => T[] }} items
 * @param {number} size
 * @param {import("./route.js").Route} route
 * @param {string} parameter
 */
export function paged(items, size, { query }, parameter = "page") {
  const last = Math.max(1, Math.ceil(items.length / size));
  const page = Math.min(Math.max(Math.floor(Number(query[parameter])) || 1, 1), last);
  const first = (page - 1) * size;
  const shown = items.slice(first, first + size);
  const pager = last > 1 && h("footer",
    h("span", `${number(first + 1)}–${number(first + shown.length)} of ${number(items.length)}`),
    step("Previous", page > 1 && { [parameter]: page - 1 }), step("Next", page < last && { [parameter]: page + 1 }));
  return { shown, pager };
}

/**
 * A bar for one fraction, with a thinner inner bar for another. Text beside it must give the figures.
 * @param {number} fraction
 * @param {number} [inner]
 */
export function meter(fraction, inner) {
  const width = (/** @type {number} */ value) => ({ width: `${Math.min(value || 0, 1) * 100}%` });
  return h("span.meter", { "aria-hidden": "true" },
    h("span.outer", { style: width(fraction) }), inner !== undefined && h("span.inner", { style: width(inner) }));
}

/**
 * A time relative to now; the tooltip has the date.
 * @param {string | null | undefined} time
 */
export const when = (time) =>
  time && h("time", { datetime: time, title: dateTime(Date.parse(time)) }, relative(Date.parse(time), now()));

/** @param {string | null | undefined} time */
export const fullTime = (time) => time && dateTime(Date.parse(time));

/**
 * For how many milliseconds something ran, or has run so far.
 * @param {{ state: string, started: string | null, ended: string | null }} item
 */
export function runMs({ state, started, ended }) {
  if (!started || (!ended && state !== "running")) return null;
  return (ended ? Date.parse(ended) : now()) - Date.parse(started);
}

/** @param {Parameters<typeof runMs>[0]} item */
export function runTime(item) {
  const milliseconds = runMs(item);
  return milliseconds === null ? null : duration(milliseconds);
}
