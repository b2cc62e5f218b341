// A list of nodes, and the gauges for what is reserved and used on them.

import { nodeButton } from "./actions.js";
import { h } from "./dom.js";
import { link } from "./route.js";
import { isAdmin } from "./session.js";
import { badge, isMember, isUp, nodeState } from "./states.js";
import { bytes, number } from "./text.js";
import { meter, remark, table } from "./widgets.js";

/** @param {ClusterNode} node */
export const lockRole = (node) => (node.leader ? "leader" : node.voter ? "voter" : "");

/** @param {ClusterNode} node */
export function nodeRemark(node) {
  if (node.problems?.length) return node.problems.join(", ").replaceAll("_", " ");
  if (node.drain) return [node.state !== "alive" && node.drain.state, node.drain.reason].filter(Boolean).join(": ");
  return node.state === "alive" && !node.eligible ? "takes no tasks" : "";
}

/**
 * Nodes that need attention first, former members last, and otherwise in the order given.
 * @param {ClusterNode[]} nodes
 */
export function byAttention(nodes) {
  const rank = (/** @type {ClusterNode} */ node) =>
    (!isMember(node) ? 3 : node.state !== "alive" || node.problems?.length ? 0 : node.drain ? 1 : 2);
  return [...nodes].sort((a, b) => rank(a) - rank(b));
}

/**
 * A gauge of reserved and used amounts. Unmeasured use is omitted, not shown as zero.
 * @param {ClusterNode} node
 * @param {keyof Amount} resource
 */
export function gauge(node, resource) {
  if (!isUp(node)) return h("span.muted", "–");
  const format = resource === "cpus" ? number : bytes;
  const [total, reserved, used] = [node[resource], node.reserved?.[resource], node.used?.[resource]];
  return h("span.gauge",
    h("span.figures",
      h("span", `${reserved === undefined ? "?" : format(reserved)} of ${format(total)}`),
      used !== undefined && h("span.muted", `${format(used)} used`)),
    meter((reserved ?? 0) / total, used === undefined ? undefined : used / total));
}

/** @param {ClusterNode} node */
export const countedResources = (node) =>
  Object.entries(node.resources ?? {}).map(([name, { used, total }]) => `${name} ${used} of ${total}`).join(", ");

/** Explains the gauges. */
export const gaugeKey = () => h("span.key", meter(1), "reserved", meter(0, 1), "used");

/**
 * A table of nodes, with versions only if they differ.
 * @param {ClusterNode[]} nodes
 * @param {ClusterNode[]} all the whole cluster, if only some of it is listed
 */
export function nodeTable(nodes, all = nodes) {
  const isMixed = new Set(all.filter(isMember).map((node) => node.version)).size > 1;
  /** @type {(import("./widgets.js").Column<ClusterNode> | false)[]} */
  const columns = [
    ["Node", "", (node) => [
      h("a", { href: link(`nodes/${node.id}`) }, node.name),
      remark(nodeRemark(node) || node.labels.join(" ")),
    ]],
    ["State", "state", (node) => badge(nodeState(node))],
    ["Lock", "small muted wide", lockRole],
    ["Tasks", "small number wide", (node) => number(node.running)],
    ["Cores", "resource", (node) => gauge(node, "cpus")],
    ["Memory", "resource wide", (node) => gauge(node, "memory")],
    isMixed && ["Version", "small muted", (node) => node.version],
    nodes.some(countedResources) && ["Other", "short wider", countedResources],
    isAdmin() && ["Action", "action wide", nodeButton],
  ];
  return h("div.node-list", table(columns.flatMap((column) => (column ? [column] : [])), nodes, (node) => node.id));
}
