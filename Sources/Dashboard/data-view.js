// The data sets, with a row for each kept version.

import { h } from "./dom.js";
import { poll } from "./poll.js";
import { ownerSwitch } from "./session.js";
import { sortedTable } from "./table.js";
import { userLink } from "./task-table.js";
import { bytes, number } from "./text.js";
import { empty, heading, loaded, remark, when } from "./widgets.js";

const NODES_MAX = 8;

/** @param {DataVersion} version */
function holders({ nodes }) {
  if (nodes.length === 0) return "none reachable";
  const more = nodes.length > NODES_MAX ? ` and ${number(nodes.length - NODES_MAX)} more` : "";
  return nodes.slice(0, NODES_MAX).join(", ") + more;
}

/** @param {import("./route.js").Route} route */
export function dataView({ query: { submitter } }) {
  // Each request asks all nodes, so poll rarely.
  /** @type {import("./poll.js").Polled<DataVersion[]>} */
  const polled = poll("v1/data", 15_000);
  return [heading("Data sets", ownerSwitch(submitter)), h("section.panel", loaded(polled, (all) => {
    const versions = all.filter(({ owner }) => !submitter || owner === submitter);
    if (versions.length === 0) {
      return empty(`No data sets${submitter ? ` of ${submitter}` : ""} yet. Add one:`, "client data put NAME DIR");
    }
    return sortedTable([
      ["Data set", "main", ({ name, version, state }) => [
        name, remark(state === "current" ? version : `${version}, ${state}`, "mono"),
      ], ({ name }) => name],
      ["Size", "short number", ({ tree }) => bytes(tree.size_bytes), ({ tree }) => tree.size_bytes],
      ["Entries", "short number", ({ tree }) => number(tree.entries), ({ tree }) => tree.entries],
      ["Owner", "short", ({ owner }) => userLink(owner), ({ owner }) => owner],
      ["Put", "short number", ({ created }) => when(created), ({ created }) => created],
      ["Removed", "short number", (version) => when(version.kept_until), (version) => version.kept_until],
      ["Nodes", "long", holders, ({ nodes }) => nodes.length],
    ], versions, ({ name, version }) => `${name}@${version}`);
  }))];
}
