// Lists, opens and downloads the files that a task has left.

import { announce } from "./actions.js";
import { asAPIError, hasToken, request } from "./api.js";
import { h } from "./dom.js";
import { fileView } from "./file-view.js";
import { poll } from "./poll.js";
import { linkHere, withQuery } from "./route.js";
import { hasEnded } from "./states.js";
import { sortedTable } from "./table.js";
import { bytes, number, shortID } from "./text.js";
import { callout, empty, loaded, panel, step } from "./widgets.js";

const PAGE_SIZE = 100;
/** How many of a folder's entries are fetched and sorted together. */
const ENTRIES_MAX = 1000;
/** The largest download that passes through the page's memory. */
const BUFFERED_SIZE_BYTES_MAX = 1 << 30;

/**
 * A link that saves what an address of the API returns.
 * @param {string} path
 * @param {string} name
 * @param {string} text
 * @param {import("./dom.js").Props} props
 */
export function downloadLink(path, name, text, props = {}) {
  const onclick = (/** @type {Event} */ event) => {
    // A link cannot send a token, so the page must fetch the file itself.
    if (!hasToken()) return;
    event.preventDefault();
    save(path, name).catch((error) => announce(`Could not download ${name}: ${asAPIError(error).message}`));
  };
  return h("a", { ...props, href: path, download: name, onclick }, text);
}

/**
 * @param {string} path
 * @param {string} name
 */
async function save(path, name) {
  const response = await request(path);
  if (Number(response.headers.get("Content-Length")) > BUFFERED_SIZE_BYTES_MAX) {
    await response.body?.cancel();
    announce(`${name} is too large for this page. Use 'client cp', or open the page with 'client dashboard'.`);
    return;
  }
  announce(`Downloading ${name}…`);
  // This type keeps a browser from ever showing the content as a page of this origin.
  const href = URL.createObjectURL(new Blob([await response.blob()], { type: "application/octet-stream" }));
  Object.assign(document.createElement("a"), { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}

/**
 * @param {Task} task
 * @param {import("./route.js").Route} route
 * @param {Rank} [rank] The rank whose files are shown.
 */
export function filesPanel(task, { query: { path = "", after, file } }, rank) {
  const { files, error, lost, kept } = (rank ?? task).outputs ?? {};
  const title = rank ? `Files of rank ${rank.rank}` : "Files";
  const rescue = kept && (kept.state === "kept"
    ? empty(`Node ${kept.node} keeps ${bytes(kept.size_bytes)} of ${error ? "" : "partial "}files. To copy them:`,
      `client cp --attempt ${kept.attempt} ${shortID(task.id)}: out/`)
    : empty(`The files that node ${kept.node} kept were ${kept.state}.`));
  if (error) return panel(title, null, callout("bad", `The files could not be stored: ${error}`), rescue);
  if (rescue) return panel(title, null, rescue);
  if (lost) return panel(title, null, callout("warn", "No reachable node has this task's files."));
  if (!files?.digest) {
    const copy = `client cp ${shortID(task.id)}: out/`;
    return panel(title, null, hasEnded(task)
      ? empty(`The ${rank ? "rank" : "task"} left no ${task.spec?.files
        ? "new or changed files." : "files. To keep some, submit with --here or --download."}`)
      : empty("Files appear here when the task ends. To copy them while it runs:", copy));
  }
  const tree = `v1/trees/${files.digest}`;
  const folders = (file ?? path).split("/").filter(Boolean);
  const name = file && folders.pop();
  const trail = h("span.mono", folderLink("", "/work"),
    folders.map((folder, index) => ["/", folderLink(folders.slice(0, index + 1).join("/"), folder)]),
    name && `/${name}`);
  const total = h("span.muted", `${bytes(files.size_bytes)} in all`);
  if (!name) return panel(title, [trail, total], list(tree, path, after));
  const url = withQuery(`${tree}/file`, { path: file });
  return panel(title, [trail, downloadLink(url, name, "Download", { class: "button" }), step("Close", { file: null })],
    fileView(url));
}

/**
 * @param {string} path
 * @param {string} text
 */
const folderLink = (path, text) =>
  h("a", { href: linkHere({ path, after: null, file: null, "file-page": null }) }, text);

/** @param {TreeEntry} entry */
function entryName({ kind, path, name, target }) {
  if (kind === "folder") return folderLink(path, `${name}/`);
  return kind === "file" ? h("a", { href: linkHere({ file: path }) }, name) : `${name} → ${target ?? ""}`;
}

/**
 * @param {string} tree The tree's address.
 * @param {string} path
 * @param {string | undefined} after
 */
function list(tree, path, after) {
  /** @type {import("./poll.js").Polled<{ entries: TreeEntry[], next?: string }>} */
  const listing = poll(withQuery(`${tree}/entries`, { path, after, limit: ENTRIES_MAX }), 600_000);
  return loaded(listing, ({ entries, next }) => [
    entries.length === 0 ? empty("This folder is empty.") : sortedTable([
      ["Name", "mono", entryName, ({ name }) => name],
      ["Size", "small number", ({ kind, size_bytes: size = 0 }) => (kind === "file" ? bytes(size) : kind),
        ({ kind, size_bytes: size }) => kind === "file" && size],
      ["Action", "action", ({ kind, path: own, name }) => kind === "file" &&
        downloadLink(withQuery(`${tree}/file`, { path: own }), name, "Download", { "aria-label": `Download ${name}` })],
    ], entries, (entry) => entry.path, { pageSize: PAGE_SIZE, prefix: "file-" }),
    (next || after) && h("footer", h("span", `This covers ${number(entries.length)} of the folder's entries.`),
      step("First ones", Boolean(after) && { after: null, "file-page": null }),
      step("Next ones", Boolean(next) && { after: next, "file-page": null })),
  ]);
}
