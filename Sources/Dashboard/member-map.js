// An array as a grid of its members. In a large array a cell stands for many, and opening it zooms in.

import { h } from "./dom.js";
import { paintSign, plot } from "./plot.js";
import { poll } from "./poll.js";
import { link, linkHere, withQuery } from "./route.js";
import { hasEnded, legend, look, TASK_STATES } from "./states.js";
import { number } from "./text.js";
import { loaded, panel } from "./widgets.js";

/** A cell shows the first of these states that it contains, so that one failure among thousands is visible. */
const BY_URGENCY = ["failed", "lost", "running", "claimed", "queued", "canceled", "complete"];
const GAP = 2;

/**
 * @param {Task} array
 * @param {import("./route.js").Route} route
 */
export function memberMap(array, { query: { from, to } }) {
  const path = withQuery(`v1/tasks/${array.id}/members`, { cells: innerWidth < 720 ? 250 : 1000, from, to });
  /** @type {import("./poll.js").Polled<MemberMap>} */
  const polled = poll(path, hasEnded(array) ? 5000 : 1000);
  const zoomOut = (from || to) && h("a.button", { href: linkHere({ from: null, to: null }) }, "Show all");
  return panel("Members", zoomOut, loaded(polled, (map) => {
    const sum = (/** @type {string} */ state) => map.counts[state]?.reduce((total, count) => total + count, 0);
    const hint = map.cell_size > 1
      ? `Each cell holds ${number(map.cell_size)} members. Open one to zoom in.`
      : "Open a cell to see that member.";
    return [
      plot(`Map of members. ${hint}`, (width) => layOut(array.id, map, width)),
      h("div.caption",
        legend(Object.fromEntries(TASK_STATES.map((state) => [state, sum(state)]))),
        h("span", `Members ${map.first[0]}–${map.last[map.last.length - 1]}. ${hint}`)),
    ];
  }));
}

/**
 * @param {string} id
 * @param {MemberMap} map
 * @param {number} width
 * @returns {import("./plot.js").Chart}
 */
function layOut(id, map, width) {
  const columns = Math.max(Math.floor(width / (map.first.length > 250 ? 18 : 26)), 1);
  const pitch = width / columns;
  const size = Math.floor(pitch) - GAP;
  const cells = map.first.map((first, index) => {
    const parts = TASK_STATES.map((state) => ({ state, count: map.counts[state]?.[index] ?? 0 }))
      .filter(({ count }) => count > 0);
    const from = map.from + index * map.cell_size;
    const to = Math.min(from + map.cell_size, map.to);
    const isSingle = first === map.last[index];
    return {
      parts, id: String(first), width: size, height: size,
      x: 1 + Math.floor((index % columns) * pitch), y: 1 + Math.floor(index / columns) * (size + GAP),
      href: isSingle ? link(`tasks/${id}_${first}`) : link(`tasks/${id}`, { from, to }),
      describe: () => (isSingle
        ? [`Member ${first}`, ...parts.map(({ state }) => state)]
        : [`Members ${first}–${map.last[index]}`, ...parts.map(({ state, count }) => `${number(count)} ${state}`)]),
    };
  });
  const rows = Array.from({ length: Math.ceil(cells.length / columns) },
    (_, row) => cells.slice(row * columns, (row + 1) * columns));
  return {
    height: rows.length * (size + GAP),
    rows,
    paint(pen, color) {
      for (const { parts, x, y } of cells) {
        const state = BY_URGENCY.find((each) => parts.some((part) => part.state === each)) ?? "queued";
        pen.fillStyle = color(state === "queued" ? "track" : `${look(state).tone}-fill`);
        pen.fillRect(x, y, size, size);
        // A cell that is still queued fills up as its members end.
        if (state === "queued" && parts.length > 1) {
          const total = parts.reduce((sum, { count }) => sum + count, 0);
          const done = size * (1 - parts[parts.length - 1].count / total);
          pen.fillStyle = color(`${look(parts[0].state).tone}-fill`);
          pen.fillRect(x, y + size - done, size, done);
        }
        pen.globalAlpha = state === "queued" ? 0.18 : 1;
        paintSign(pen, color, state, { x: x + size / 6, y: y + size / 6, size: size / 1.5 });
        pen.globalAlpha = 1;
      }
    },
  };
}
