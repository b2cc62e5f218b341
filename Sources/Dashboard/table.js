// Tables. They sort by the column that the URL names, and stack each row's cells if the window is too narrow.

import { h } from "./dom.js";
import { currentRoute, linkHere } from "./route.js";
import { paged } from "./widgets.js";

/** @typedef {import("./dom.js").Child} Child */
/** @typedef {string | number | false | null | undefined} SortValue */
/**
 * The column's title, its classes, what it shows of an item, and the value that it sorts by, if any.
 * @template T
 * @typedef {[string, string, (item: T) => Child, ((item: T) => SortValue)?]} Column
 */
/**
 * @typedef {object} Options
 * @property {string} [prefix] Makes the table sortable, and starts its parameters `sort`, `reverse` and `page`.
 * @property {number} [widthMin] The pixels that the rows need. The columns then fit their content.
 */

/** @type {Record<string, number | undefined>} The pixels of a column by its first class; the others share the rest. */
const WIDTHS = { tiny: 48, small: 84, action: 96, short: 108, state: 116, id: 120, long: 200 };
/** @type {Record<string, number | undefined>} The least that those others need. */
const SHARED_WIDTHS_MIN = { main: 200, resource: 170 };
const SHARED_WIDTH_MIN = 85;
/** The pixels of the window that are beside a table. */
const MARGINS = 50;

const collator = new Intl.Collator("en", { numeric: true });

/** @param {string} prefix */
export function sortOf(prefix) {
  const { query } = currentRoute();
  return { title: query[`${prefix}sort`], isReversed: query[`${prefix}reverse`] === "true" };
}

/**
 * Numbers come first, then text, NaN and empty cells, in both directions, as in `client compare`.
 * @param {SortValue} value
 */
const kindOf = (value) => (typeof value === "number" ? (Number.isNaN(value) ? 2 : 0) : value ? 1 : 3);

/**
 * @template T
 * @param {Column<T>[]} columns
 * @param {T[]} items
 * @param {string} prefix
 */
function sorted(columns, items, prefix) {
  const { title, isReversed } = sortOf(prefix);
  const valueOf = columns.find(([own]) => own === title)?.[3];
  if (!valueOf) return items;
  /** @type {(a: SortValue, b: SortValue) => number} */
  const order = (a, b) => (kindOf(a) === 1 ? collator.compare(String(a), String(b)) : Number(a) - Number(b) || 0);
  return items.map((item) => ({ item, value: valueOf(item) }))
    .sort(({ value: a }, { value: b }) => kindOf(a) - kindOf(b) || (isReversed ? order(b, a) : order(a, b)))
    .map(({ item }) => item);
}

/**
 * A column's heading. Its link sorts upwards, then downwards, and then restores the first order.
 * @template T
 * @param {Column<T>} column
 * @param {Options} options
 */
function columnHeading([title, classes, , valueOf], { prefix, widthMin }) {
  const width = widthMin === undefined && WIDTHS[classes.split(" ")[0]];
  const props = { class: classes, scope: "col", style: { width: width ? `${width}px` : "" } };
  if (prefix === undefined || !valueOf) return h("th", props, title);
  const now = sortOf(prefix);
  const direction = now.title === title && (now.isReversed ? "descending" : "ascending");
  const href = linkHere({
    [`${prefix}sort`]: direction === "descending" ? null : title,
    [`${prefix}reverse`]: direction === "ascending" ? "true" : null,
    [`${prefix}page`]: null, before: null,
  });
  return h("th.sortable", { ...props, "aria-sort": direction }, h("a", { href }, title));
}

/**
 * Shows items in the order given.
 * @template T
 * @param {Column<T>[]} columns
 * @param {T[]} items
 * @param {(item: T) => string} keyOf
 * @param {Options} options
 */
export function table(columns, items, keyOf, options = {}) {
  const width = options.widthMin ?? columns.map(([, classes]) => classes.split(" ")[0])
    .reduce((sum, name) => sum + (WIDTHS[name] ?? SHARED_WIDTHS_MIN[name] ?? SHARED_WIDTH_MIN), 0);
  const isStacked = matchMedia(`(width < ${width + MARGINS}px)`).matches;
  return h("table", { class: isStacked ? "stacked" : options.widthMin !== undefined && "fitted" },
    h("thead", h("tr", columns.map((column) => columnHeading(column, options)))),
    h("tbody", items.map((item) => h("tr", { key: keyOf(item) },
      columns.map(([title, classes, show]) => h("td", { class: classes, "data-title": title }, show(item)))))));
}

/**
 * Sorts all items, and shows one page of them.
 * @template T
 * @param {Column<T>[]} columns
 * @param {T[]} items
 * @param {(item: T) => string} keyOf
 * @param {Options & { pageSize?: number }} options
 */
export function sortedTable(columns, items, keyOf, { pageSize = 50, prefix = "", widthMin } = {}) {
  const { shown, pager } = paged(sorted(columns, items, prefix), pageSize, currentRoute(), `${prefix}page`);
  return [table(columns, shown, keyOf, { prefix, widthMin }), pager];
}
