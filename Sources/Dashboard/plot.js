// A canvas with pointer and keyboard navigation. Each chart supplies its painting and item positions.

import { h, render } from "./dom.js";
import { look } from "./states.js";
import { clock, dateTime } from "./text.js";

/** @typedef {{ x: number, y: number, width: number, height: number }} Box */
/**
 * An item that can be pointed at. The first line of its description is its title.
 * @typedef {{ id: string, describe: () => string[], href?: string } & Box} Target
 */
/** @typedef {(name: string) => string} Palette Looks up a colour of page.css. */
/**
 * Left and Right step through a row of targets, and Up and Down change the row.
 * @typedef {{ height: number, rows: Target[][], paint: (pen: CanvasRenderingContext2D, color: Palette) => void }} Chart
 */
/** @typedef {{ chart: Chart, chosenID?: string, pointer?: { x: number, y: number } }} PlotState */

/** How far from a target a pointer still hits it, in pixels. */
const REACH = 6;

/** @type {WeakMap<HTMLCanvasElement, PlotState>} */
const states = new WeakMap();
/** @type {Record<string, Path2D>} */
const signPaths = {};

/**
 * @param {string} label What a screen reader says of the whole chart.
 * @param {(width: number) => Chart} layOut
 */
export function plot(label, layOut) {
  const after = (/** @type {HTMLCanvasElement} */ canvas) => {
    states.set(canvas, { ...states.get(canvas), chart: layOut(canvas.clientWidth) });
    paint(canvas);
  };
  return h("div.plot",
    h("canvas", {
      after, tabindex: 0, role: "application", "aria-roledescription": "chart",
      "aria-label": `${label} Use the arrow keys to explore.`,
      onpointermove: handle, onpointerdown: handle, onpointerleave: handle, onclick: handle,
      onkeydown: handle, onfocus: handle, onblur: handle,
    }),
    h("div.tip", { opaque: true, role: "status" }));
}

/** @param {Event} event */
function handle(event) {
  const canvas = /** @type {HTMLCanvasElement} */ (event.target);
  const state = states.get(canvas);
  if (!state) return;
  if (event instanceof KeyboardEvent) press(event, state);
  else if (event.type === "pointerleave") state.pointer = undefined;
  else if (event.type === "blur") state.chosenID = state.pointer = undefined;
  else if (event instanceof MouseEvent) {
    state.pointer = { x: event.offsetX, y: event.offsetY };
    const href = event.type === "click" && chosen(state)?.href;
    if (href && (event.ctrlKey || event.metaKey)) window.open(href);
    else if (href) location.hash = href;
  } else if (!state.pointer) state.chosenID = state.chart.rows.flat()[0]?.id;
  paint(canvas);
}

/**
 * @param {KeyboardEvent} event
 * @param {PlotState} state
 */
function press(event, state) {
  if (event.altKey || event.ctrlKey || event.metaKey) return;
  const rows = state.chart.rows.filter((row) => row.length > 0);
  const all = rows.flat();
  const target = chosen(state);
  const along = (/** @type {number} */ steps) =>
    all[target ? Math.min(Math.max(all.indexOf(target) + steps, 0), all.length - 1) : 0];
  const across = (/** @type {number} */ steps) => {
    const row = target && rows[rows.findIndex((each) => each.includes(target)) + steps];
    return (row && nearest(row, { x: target.x + target.width / 2, y: row[0].y }, Infinity)) ?? along(0);
  };
  const stride = event.shiftKey ? 10 : 1;
  /** @type {Record<string, (() => Target | undefined) | undefined>} */
  const moves = {
    ArrowLeft: () => along(-stride), ArrowRight: () => along(stride), ArrowUp: () => across(-1),
    ArrowDown: () => across(1), Home: () => all[0], End: () => all[all.length - 1], Escape: () => undefined,
  };
  const move = moves[event.key];
  if (event.key === "Enter" && target?.href) location.hash = target.href;
  if (!move) return;
  event.preventDefault();
  state.pointer = undefined;
  state.chosenID = move()?.id;
  requestAnimationFrame(() => document.querySelector("canvas:focus + .tip")?.scrollIntoView({ block: "nearest" }));
}

/** @param {PlotState} state */
function chosen({ chart, chosenID, pointer }) {
  if (pointer) return nearest(chart.rows.flat(), pointer, REACH);
  return chosenID === undefined ? undefined : chart.rows.flat().find((target) => target.id === chosenID);
}

/**
 * @param {Target[]} targets
 * @param {{ x: number, y: number }} point
 * @param {number} reach
 */
function nearest(targets, { x, y }, reach) {
  let best;
  let least = reach;
  for (const target of targets) {
    const distance = Math.hypot(
      Math.max(target.x - x, 0, x - target.x - target.width), Math.max(target.y - y, 0, y - target.y - target.height));
    if (distance < least) [best, least] = [target, distance];
  }
  return best;
}

/** @param {HTMLCanvasElement} canvas */
function paint(canvas) {
  const state = states.get(canvas);
  const pen = canvas.getContext("2d");
  if (!state || !pen) return;
  const width = canvas.clientWidth;
  canvas.style.height = `${state.chart.height}px`;
  canvas.width = Math.round(width * devicePixelRatio);
  canvas.height = Math.round(state.chart.height * devicePixelRatio);
  pen.scale(devicePixelRatio, devicePixelRatio);
  const style = getComputedStyle(canvas);
  /** @type {Record<string, string>} */
  const colors = {};
  const color = (/** @type {string} */ name) => (colors[name] ??= style.getPropertyValue(`--${name}`));
  Object.assign(pen, { font: `11px ${style.fontFamily}`, textBaseline: "middle", lineCap: "round", lineJoin: "round" });
  state.chart.paint(pen, color);

  const target = chosen(state);
  const tip = /** @type {HTMLElement} */ (canvas.nextElementSibling);
  canvas.style.cursor = target?.href ? "pointer" : "";
  render(tip, target?.describe().map((line) => h("div", line)) ?? []);
  if (!target) return;
  Object.assign(pen, { strokeStyle: color("text"), lineWidth: target.width ? 2 : 1 });
  pen.strokeRect(target.x, target.y, target.width, target.height);
  const x = state.pointer?.x ?? target.x;
  tip.style.left = `${Math.max(0, x + 12 + tip.offsetWidth > width ? x - 12 - tip.offsetWidth : x + 12)}px`;
  tip.style.top = `${target.y + Math.min(target.height, 24) + 6}px`;
}

/**
 * Paints a state's icon into a square.
 * @param {CanvasRenderingContext2D} pen
 * @param {Palette} color
 * @param {string} state
 * @param {{ x: number, y: number, size: number }} square
 */
export function paintSign(pen, color, state, { x, y, size }) {
  const { tone, sign } = look(state);
  pen.save();
  pen.translate(x, y);
  pen.scale(size / 12, size / 12);
  Object.assign(pen, { strokeStyle: color(`${tone}-sign`), lineWidth: 1.6 });
  pen.stroke((signPaths[sign] ??= new Path2D(sign)));
  pen.restore();
}

const TICK_SECONDS = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 14_400, 21_600, 43_200];

/**
 * Maps a period onto the pixels from `left` to `right`.
 * @param {number} since
 * @param {number} until
 * @param {number} left
 * @param {number} right
 */
export function timeAxis(since, until, left, right) {
  const x = (/** @type {number} */ time) =>
    left + ((Math.min(Math.max(time, since), until) - since) / (until - since)) * (right - left);
  const leastSeconds = (until - since) / 1000 / ((right - left) / 80);
  const stepMs =
    1000 * (TICK_SECONDS.find((seconds) => seconds >= leastSeconds) ?? 86_400 * Math.ceil(leastSeconds / 86_400));
  const zoneMs = new Date(since).getTimezoneOffset() * 60_000;
  /**
   * Paints the grid lines and their times.
   * @param {CanvasRenderingContext2D} pen
   * @param {Palette} color
   * @param {{ top: number, bottom: number, labelY: number }} place
   */
  const paintGrid = (pen, color, { top, bottom, labelY }) => {
    pen.textAlign = "center";
    for (let time = Math.ceil((since - zoneMs) / stepMs) * stepMs + zoneMs; time <= until; time += stepMs) {
      pen.fillStyle = color("grid");
      pen.fillRect(Math.round(x(time)), top, 1, bottom - top);
      pen.fillStyle = color("muted");
      // Date labels use noon, so that a daylight saving change cannot shift the day.
      const isDate = stepMs >= 86_400_000 || (stepMs >= 3_600_000 && clock(time) === "00:00:00");
      const label = isDate ? dateTime(time + 43_200_000).slice(5, 10) : clock(time).slice(0, stepMs < 60_000 ? 8 : 5);
      if (x(time) > 24 && x(time) < right - 24) pen.fillText(label, x(time), labelY);
    }
    pen.textAlign = "left";
  };
  return { x, paintGrid };
}
