// Shows a task's log. It follows the end, but holds still while the reader has scrolled up or selected text.

import { h, hasSelection } from "./dom.js";
import { downloadLink } from "./files.js";
import { redraw } from "./frame.js";
import { plain } from "./log-lines.js";
import { LogStream } from "./log-stream.js";
import { isStale } from "./poll.js";
import { withQuery } from "./route.js";
import { hasEnded } from "./states.js";
import { capitalize, plural, shortID } from "./text.js";
import { callout, empty, panel, step } from "./widgets.js";

/** New output is drawn at most this often. */
const DRAW_MS = 200;

/** @type {{ stream: LogStream, lines: import("./dom.js").View, count: number, isBehind: boolean } | null} */
let log = null;
let isDrawDue = false;

const box = () => document.querySelector(".log");

/** @param {Attempt} attempt */
const hasNotRun = ({ started, exit_code: code }) => !started && code === null;

function isHeld() {
  const element = box();
  if (!element) return false;
  return element.scrollHeight - element.scrollTop - element.clientHeight > 8 || hasSelection(element);
}

function follow() {
  getSelection()?.removeAllRanges();
  box()?.scrollTo(0, box()?.scrollHeight ?? 0);
  redraw();
}

function outputArrived() {
  if (log) log.isBehind = true;
  if (isDrawDue) return;
  isDrawDue = true;
  setTimeout(() => {
    isDrawDue = false;
    redraw();
  }, DRAW_MS);
}

/** Ends the stream if the page no longer shows it, and pauses it in a hidden tab. */
export function releaseLog() {
  if (document.hidden || !box()) log?.stream.pause();
  if (!box()) log = null;
}

/**
 * The earlier attempt given in the URL, if any, and links to its neighbours.
 * @param {Task} task
 * @param {import("./route.js").Route} route
 */
function chooseAttempt({ attempts }, { query }) {
  const numbers = attempts.filter(({ started }) => started).map(({ attempt }) => attempt);
  const last = numbers.length - 1;
  const named = numbers.indexOf(Number(query.attempt));
  const position = named < 0 ? last : named;
  const chooser = last > 0 && h("span.controls",
    step("Earlier", position > 0 && { attempt: numbers[position - 1] }),
    h("span", `Attempt ${numbers[position]} of ${numbers[last]}`),
    step("Later", position < last && { attempt: position + 1 < last ? numbers[position + 1] : null }));
  return { attempt: position < last ? numbers[position] : undefined, chooser };
}

/**
 * @param {Task} task
 * @param {import("./route.js").Route} route
 * @param {number} [rank] The only rank to show.
 */
export function logPanel(task, route, rank) {
  if (["queued", "claimed"].includes(task.state) && task.attempts.every(hasNotRun)) {
    return panel("Log", null, empty("The log appears here when the task starts."));
  }
  const { attempt, chooser } = chooseAttempt(task, route);
  if (log?.stream.id !== task.id || log.stream.part.attempt !== attempt || log.stream.part.rank !== rank) {
    log?.stream.pause();
    const stream = new LogStream(task.id, outputArrived,
      attempt === undefined ? { follow: "true", rank } : { attempt, rank });
    log = { stream, lines: h("div"), count: 0, isBehind: false };
  }
  const { stream } = log;
  // Pause when stale: a connection to a vanished node may never fail by itself.
  if (isStale() || document.hidden) stream.pause();
  else stream.resume();
  const isPaused = log.count > 0 && isHeld();
  if (log.isBehind && !isPaused) {
    const lines = stream.buffer.lines.map((line) => h("div", { key: line.number, class: line.kind },
      rank === undefined && line.rank !== undefined && h("span.muted", `${line.rank}  `), plain(line)));
    Object.assign(log, { lines: h("div", { after: scrollToEnd }, lines), count: lines.length, isBehind: false });
  }
  const isFollowing = attempt === undefined && !stream.hasEnded && !hasEnded(task);
  const controls = [
    stream.buffer.isCut && h("span.muted", `Last ${plural(log.count, "line")}`),
    isPaused && (isFollowing || log.isBehind)
      ? h("button", { type: "button", onclick: follow }, "Follow")
      : isFollowing && !stream.error && !isStale() && h("span.muted", "Following"),
    rank !== undefined && h("span.controls", h("span", `Rank ${rank}`),
      step("All ranks", { rank: null, path: null, file: null })),
    chooser,
    downloadLink(withQuery(`v1/tasks/${task.id}/logs`, { attempt, rank }),
      `${shortID(task.id)}${attempt === undefined ? "" : `-attempt-${attempt}`}.log`, "Download", { class: "button" }),
  ];
  const placeholder = stream.hasEnded ? `The ${chooser ? "attempt" : "task"} printed nothing.` : "No output yet.";
  return panel("Log", controls,
    stream.error && !stream.error.isUnreachable && callout("bad", capitalize(stream.error.message)),
    h("div.log", { tabindex: 0, role: "region", "aria-label": "Output", onscroll: redraw },
      log.lines, log.count === 0 && !stream.error && h("div.muted", placeholder)));
}

/** @param {HTMLElement} lines */
function scrollToEnd(lines) {
  lines.parentElement?.scrollTo(0, lines.parentElement.scrollHeight);
}
