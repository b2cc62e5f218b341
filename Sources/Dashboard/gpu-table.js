// The GPUs of some nodes, and those of a task.

import { h } from "./dom.js";
import { link } from "./route.js";
import { sortedTable } from "./table.js";
import { bytes, duration } from "./text.js";
import { meter, panel, remark, taskLink } from "./widgets.js";

/** @typedef {Card & { node: ClusterNode }} Row */

/**
 * A gauge; omitted, not shown as zero, if the driver gives no value.
 * @param {number | undefined} value
 * @param {number | undefined} total
 * @param {(value: number, total: number) => string} words
 */
const gauge = (value, total, words) => (value === undefined || !total
  ? h("span.muted", "–")
  : h("span.gauge", h("span.figures", h("span", words(value, total))), meter(0, value / total)));

/** @param {Part} part */
const partLine = ({ task, submitter, memory, used }) => h("div",
  taskLink(task), submitter && ` of ${submitter}`, " ",
  (used ?? 0) > memory
    ? h("strong", `${bytes(used ?? 0)}, over its ${bytes(memory)}`)
    : h("span.muted", `${used === undefined ? "–" : bytes(used)} of ${bytes(memory)}`));

/**
 * The GPU panel; omitted if no node reports a GPU.
 * @param {ClusterNode[]} nodes
 */
export function gpuPanel(nodes) {
  const rows = nodes.flatMap((node) => (node.gpus ?? []).map((gpu) => ({ ...gpu, node })));
  /** @type {import("./table.js").Column<Row>[]} */
  const columns = [
    ["GPU", "main", ({ node, name, model }) =>
      [h("a", { href: link(`nodes/${node.id}`) }, node.name), ` GPU ${name}`, remark(model)],
    ({ node, name }) => `${node.name} ${name}`],
    ["Memory", "resource", ({ used, memory }) => (used === undefined && memory
      ? h("span.muted", `– of ${bytes(memory)}`)
      : gauge(used, memory, (part, whole) => `${bytes(part)} of ${bytes(whole)}`)), ({ used }) => used],
    ["Use", "resource", ({ percent }) => gauge(percent, 100, (value) => `${value}%`), ({ percent }) => percent],
    ["Used by", "", ({ task, submitter, idle_seconds: idle, outside, busy, parts }) => [
      parts ? parts.map(partLine) : task ? taskLink(task) : busy ? "other programs" : h("span.muted", "free"),
      !parts && submitter && ` of ${submitter}`,
      idle !== undefined && h("div.muted", `idle for ${duration((idle - idle % 60) * 1000)}`),
      outside && h("div.muted", outside),
    ], ({ task, busy }) => Number(Boolean(task) || busy)],
  ];
  return rows.length > 0 && panel("GPUs", null,
    sortedTable(columns, rows, ({ node, name }) => `${node.id} ${name}`, { prefix: "gpu-" }));
}

/**
 * A task's GPUs with their current use, or else their use over the run.
 * @param {NonNullable<Task["gpus"]>} usage
 * @param {Card[]} now
 */
export function gpuUse({ names, mean_percent: mean, memory_peak: peak }, now = []) {
  const words = (/** @type {string} */ name, /** @type {(string | false)[]} */ ...figures) =>
    h("div", [`GPU ${name}`, figures.filter(Boolean).join(", ")].filter(Boolean).join(": "));
  return now.length > 0
    ? now.map(({ name, percent, used }) =>
      words(name, percent !== undefined && `${percent}% use`, used !== undefined && `${bytes(used)} now`))
    : words(names.join(","),
      mean !== undefined && `${mean}% use on average`, peak !== undefined && `${bytes(peak)} at peak`);
}
