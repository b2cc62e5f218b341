// The data sets, with a row for each kept version.

import { h } from "./dom.js";
import { poll } from "./poll.js";
import { userLink } from "./task-table.js";
import { bytes, number } from "./text.js";
import { empty, heading, loaded, paged, remark, table, when } from "./widgets.js";

const PAGE_SIZE = 50;
const NODES_MAX = 8;

/** @param {DataVersion} version */
function holders({ nodes }) {
  if (nodes.length === 0) return "none reachable";
  const more = nodes.length > NODES_MAX ? ` and ${number(nodes.length - NODES_MAX)} more` : "";
  return nodes.slice(0, NODES_MAX).join(", ") + more;
}

/** @param {import("./route.js").Route} route */
export function dataView(route) {
  // Each request asks all nodes, so poll rarely.
  /** @type {import("./poll.js").Polled<DataVersion[]>} */
  const polled = poll("v1/data", 15_000);
  return [heading("Data sets"), h("section.panel", loaded(polled, (versions) => {
    if (versions.length === 0) return empty("No data sets yet. Add one:", "client data put NAME DIR");
    const { shown, pager } = paged(versions, PAGE_SIZE, route);
    return [table([
      ["Data set", "", ({ name, version, state }) => [
        name, remark(state === "current" ? version : `${version}, ${state}`, "mono"),
      ]],
      ["Size", "short number", ({ tree }) => bytes(tree.size_bytes)],
      ["Entries", "short number wide", ({ tree }) => number(tree.entries)],
      ["Owner", "short wider", ({ owner }) => userLink(owner)],
      ["Put", "short number wide", ({ created }) => when(created)],
      ["Removed", "short number wide", (version) => version.kept_until && when(version.kept_until)],
      ["Nodes", "long", holders],
    ], shown, ({ name, version }) => `${name}@${version}`), pager];
  }))];
}
