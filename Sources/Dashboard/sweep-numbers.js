// The numbers in a result file of a sweep's members. `client dashboard` reads them, as `client compare --read` does.

import { h } from "./dom.js";
import { poll } from "./poll.js";
import { replaceQuery, withQuery } from "./route.js";
import { isServedByClient } from "./session.js";
import { capitalize, commandLine, shortID } from "./text.js";
import { callout } from "./widgets.js";

const PATH_LENGTH_MAX = 1000;
const TIMEOUT_MS = 120_000;

/**
 * The field for the parameter `read`.
 * @param {string} value
 */
export function fileField(value = "") {
  const onsubmit = (/** @type {SubmitEvent} */ event) => {
    event.preventDefault();
    replaceQuery({ read: String(new FormData(/** @type {HTMLFormElement} */ (event.target)).get("read")).trim() });
  };
  return h("form.controls.read", { onsubmit },
    h("input", {
      name: "read", value, maxlength: PATH_LENGTH_MAX, spellcheck: "false", autocapitalize: "off",
      "aria-label": "Result file", placeholder: "File, as in out/{index}.json",
    }),
    h("button", "Show numbers"));
}

/**
 * The numbers once they are read, and what to say about them.
 * @param {Task} sweep
 * @param {string | undefined} read The file's path or pattern.
 * @param {number} everyMs
 * @returns {{ numbers?: SweepNumbers, messages?: import("./dom.js").Child }}
 */
export function readNumbers(sweep, read, everyMs) {
  if (!read) return {};
  if (!isServedByClient) {
    const command = commandLine(["client", "compare", shortID(sweep.id), "--read", read]);
    return {
      messages: callout("idle", "The client reads result files. Open this page with ", h("code", "client dashboard"),
        ", or run ", h("code", command)),
    };
  }
  /** @type {import("./poll.js").Polled<SweepNumbers>} */
  const { data, error } = poll(withQuery(`numbers/${sweep.id}`, { read }), everyMs, { timeoutMs: TIMEOUT_MS });
  return {
    numbers: data,
    messages: [
      error ? callout("bad", capitalize(error.message)) : !data && callout("idle", `Reading ${read}…`),
      data?.notices.map((notice) => callout("warn", notice)),
    ],
  };
}
