// Form fields for amounts: a number, and a choice of units.

import { h } from "./dom.js";

/** @typedef {[string, number][]} Units Names and factors, the smallest first. */

/** @type {Units} */
export const SIZE_UNITS = [["MiB", 2 ** 20], ["GiB", 2 ** 30]];
/** @type {Units} */
export const TIME_UNITS = [["seconds", 1], ["minutes", 60], ["hours", 3600], ["days", 86_400]];
/** The largest number in a field, which keeps bytes and seconds exact. The node has the real limits. */
const NUMBER_MAX = 1_000_000;

/**
 * @param {string} title
 * @param {string} name
 * @param {number | undefined} amount
 * @param {{ units?: Units, placeholder?: string, step?: number }} options
 */
export function amountField(title, name, amount, { units, placeholder, step } = {}) {
  // The largest unit that leaves a whole number.
  const factor = units?.filter(([, each], index) => index === 0 || (amount ?? 0) % each === 0).at(-1)?.[1] ?? 1;
  return h("div.amount",
    h("label", title, h("input", {
      name, placeholder, type: "number", min: 0, max: NUMBER_MAX, step: step ?? "any",
      value: amount ? String(amount / factor) : "",
    })),
    units && h("select", { name: `${name}-unit`, "aria-label": `Unit of ${title}` },
      units.map(([unit, value]) => h("option", { value, selected: value === factor }, unit))));
}

/**
 * The amount in a field, in bytes or seconds if it has units; `undefined` if it is empty.
 * @param {FormData} form
 * @param {string} name
 */
export const amountIn = (form, name) =>
  (form.get(name) ? Number(form.get(name)) * Number(form.get(`${name}-unit`) ?? 1) : undefined);
