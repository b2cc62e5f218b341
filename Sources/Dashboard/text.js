// Turns values into text for people.

/** Control characters other than tab and newline, and the invisible ones that reorder or break text. */
// eslint-disable-next-line no-control-regex
const CONTROLS = /[\x00-\x08\x0b-\x1f\x7f-\x9f\u061c\u200b\u200e\u200f\u2028-\u202e\u2066-\u2069\ufeff]/g;

/**
 * Replaces control characters with visible signs, so that text cannot disguise itself.
 * @param {string} text
 */
export function visible(text) {
  return text.replace(CONTROLS, (character) => {
    const code = character.charCodeAt(0);
    if (code < 0x20) return String.fromCharCode(0x2400 + code);
    return `<U+${code.toString(16).toUpperCase().padStart(4, "0")}>`;
  });
}

const decimal = new Intl.NumberFormat("en", { maximumFractionDigits: 1 });
const small = new Intl.NumberFormat("en", { maximumFractionDigits: 2 });

/** @param {number} value */
export const number = (value) => (Math.abs(value) < 1 ? small : decimal).format(value);

const compact = new Intl.NumberFormat("en", { notation: "compact", maximumFractionDigits: 1 });

/**
 * A count for a narrow column: large ones as in "1.2M".
 * @param {number} value
 */
export const shortNumber = (value) => (value < 10_000 ? decimal : compact).format(value);

/** @param {number} fraction */
export const percent = (fraction) => (fraction > 0 && fraction < 0.005 ? "<1%" : `${Math.round(fraction * 100)}%`);

/**
 * @param {number} count
 * @param {string} noun
 */
export const plural = (count, noun) => `${number(count)} ${noun}${count === 1 ? "" : "s"}`;

/** @param {number} size */
export function bytes(size) {
  const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
  const power = Math.min(Math.floor(Math.log2(Math.max(size, 1)) / 10), units.length - 1);
  const value = size / 1024 ** power;
  return `${number(value < 100 ? value : Math.round(value))} ${units[power]}`;
}

/**
 * A length of time in its two largest units.
 * @param {number} milliseconds
 */
export function duration(milliseconds) {
  if (milliseconds < 1000) return `${Math.max(0, Math.round(milliseconds))}ms`;
  const seconds = Math.floor(milliseconds / 1000);
  const parts = [
    `${Math.floor(seconds / 86400)}d`, `${Math.floor(seconds / 3600) % 24}h`,
    `${Math.floor(seconds / 60) % 60}m`, `${seconds % 60}s`,
  ];
  const first = parts.findIndex((part) => !part.startsWith("0"));
  return parts.slice(first, first + 2).filter((part) => !part.startsWith("0")).join(" ");
}

/**
 * "5m ago" or "in 2h 10m".
 * @param {number} time
 * @param {number} now
 */
export function relative(time, now) {
  if (Math.abs(now - time) < 1500) return "now";
  return time < now ? `${duration(now - time).split(" ")[0]} ago` : `in ${duration(time - now)}`;
}

/** @param {number} value */
const twoDigits = (value) => String(value).padStart(2, "0");

/**
 * The time of day in the browser's time zone.
 * @param {number} time
 */
export function clock(time) {
  const date = new Date(time);
  return [date.getHours(), date.getMinutes(), date.getSeconds()].map(twoDigits).join(":");
}

/**
 * The date and time in the browser's time zone.
 * @param {number} time
 */
export function dateTime(time) {
  const date = new Date(time);
  return `${date.getFullYear()}-${twoDigits(date.getMonth() + 1)}-${twoDigits(date.getDate())} ${clock(time)}`;
}

/**
 * A command as it would be typed into a shell.
 * @param {string[]} words
 */
export function commandLine(words) {
  return words.map((word) => (/^[\w./:=@%+,-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`)).join(" ");
}

/**
 * @param {string} text
 * @param {number} lengthMax
 */
export const shorten = (text, lengthMax) => (text.length > lengthMax ? `${text.slice(0, lengthMax - 1)}…` : text);

/**
 * The end of a task's ID, as `client list` shows it, with the index of a member.
 * @param {string} id
 */
export const shortID = (id) => id.replace(/^[^_]*([^_]{12})/, "$1");

/** A Slurm job's number is the value of so many last hexadecimal digits of its ID. */
const JOB_DIGIT_COUNT = 7;

/**
 * The number of a Slurm job, as `squeue` shows it; `null` for another task.
 * @param {Task} task
 */
export const jobNumber = ({ id, labels }) => (labels?.some((label) => label.startsWith("slurm.cpus="))
  ? id.replace(/^[^_]+/, (own) => String(parseInt(own.slice(-JOB_DIGIT_COUNT), 16)))
  : null);

/**
 * How the ID of the Slurm job with this number ends; `null` if the text is no such number.
 * @param {string} text
 */
export const jobIDEnd = (text) =>
  (/^\d{1,9}$/.test(text) ? Number(text).toString(16).padStart(JOB_DIGIT_COUNT, "0") : null);

/** @param {string} text */
export const capitalize = (text) => text.charAt(0).toUpperCase() + text.slice(1);
