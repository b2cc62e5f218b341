// Shows a task's log. It follows the end, but holds still while the reader has scrolled up or selected text.

import { h, hasSelection } from "./dom.js";
import { downloadLink } from "./files.js";
import { redraw } from "./frame.js";
import { plain } from "./log-lines.js";
import { LogStream } from "./log-stream.js";
import { isStale } from "./poll.js";
import { hasEnded } from "./states.js";
import { capitalize, plural, shortID } from "./text.js";
import { callout, empty, panel } from "./widgets.js";

/** New output is drawn at most this often. */
const DRAW_MS = 200;

/** @type {{ stream: LogStream, lines: import("./dom.js").View, count: number, isBehind: boolean } | null} */
let log = null;
let isDrawDue = false;

const box = () => document.querySelector(".log");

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

/** @param {Task} task */
export function logPanel(task) {
  if (task.state === "queued" && task.attempts.length === 0) {
    return panel("Log", null, empty("The log appears here when the task starts."));
  }
  if (log?.stream.id !== task.id) {
    log?.stream.pause();
    log = { stream: new LogStream(task.id, outputArrived), lines: h("div"), count: 0, isBehind: false };
  }
  const { stream } = log;
  // A connection to a node that has vanished may never fail by itself.
  if (isStale()) stream.pause();
  else stream.resume();
  const isPaused = log.count > 0 && isHeld();
  if (log.isBehind && !isPaused) {
    const lines = stream.buffer.lines.map((line) => h("div", { key: line.number, class: line.kind }, plain(line)));
    Object.assign(log, { lines: h("div", { after: scrollToEnd }, lines), count: lines.length, isBehind: false });
  }
  const isFollowing = !stream.hasEnded && !hasEnded(task);
  const controls = [
    stream.buffer.isCut && h("span.muted", `Last ${plural(log.count, "line")}`),
    isPaused && (isFollowing || log.isBehind)
      ? h("button", { type: "button", onclick: follow }, "Follow")
      : isFollowing && !stream.error && !isStale() && h("span.muted", "Following"),
    downloadLink(`v1/tasks/${task.id}/logs`, `${shortID(task.id)}.log`, "Download", { class: "button" }),
  ];
  const placeholder = stream.hasEnded ? "The task printed nothing." : "No output yet.";
  return panel("Log", controls,
    stream.error && !stream.error.isUnreachable && callout("bad", capitalize(stream.error.message)),
    h("div.log", { tabindex: 0, role: "region", "aria-label": "Output", onscroll: redraw },
      log.lines, log.count === 0 && !stream.error && h("div.muted", placeholder)));
}

/** @param {HTMLElement} lines */
function scrollToEnd(lines) {
  lines.parentElement?.scrollTo(0, lines.parentElement.scrollHeight);
}
