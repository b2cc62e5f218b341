// Who the caller is and what the page offers them. The node enforces the same rules.

import { hasToken, setToken } from "./api.js";
import { h } from "./dom.js";
import { poll } from "./poll.js";
import { capitalize } from "./text.js";
import { callout, choices } from "./widgets.js";

/** Only HTTPS takes tokens. Over HTTP, the page is served by `client dashboard`. */
export const isServedByClient = location.protocol !== "https:";

/** @returns {import("./poll.js").Polled<Access>} */
export const access = () => poll("v1/access", 30_000);

/** Whether the caller may drain nodes, and stop or update anyone's tasks and schedules. */
export const runsQueue = () => access().data?.role === "admin" || Boolean(access().data?.node_admin);

/**
 * Whether the caller may cancel, retry or pause something.
 * @param {{ submitter?: string | null }} item
 */
export function mayChange({ submitter }) {
  const caller = access().data;
  if (caller?.role === "user") return Boolean(submitter) && submitter === caller.name;
  return caller?.role === "submit" || caller?.role === "admin";
}

/**
 * Whether the caller may see a task's log and files.
 * @param {Task} task
 */
export const mayRead = (task) => access().data?.role === "read" || mayChange(task);

/**
 * The switch between everyone's items and the caller's own, which sets the parameter `submitter`.
 * @param {string | undefined} submitter
 */
export function ownerSwitch(submitter = "") {
  const name = access().data?.name;
  return name && choices("Owner", [["", "Everyone"], [name, "Mine"]], submitter,
    (value) => ({ submitter: value, before: null, page: null }));
}

/**
 * The sign-in instructions.
 * @param {import("./api.js").APIError} error
 */
export function signIn(error) {
  if (isServedByClient) {
    return h("section.panel.sign-in",
      h("h1", "This session has ended"),
      h("p", capitalize(error.message)),
      h("p", "Run ", h("code", "client dashboard"), " again and open its new link."));
  }
  return h("form.panel.sign-in", { onsubmit: submitToken },
    h("h1", "Sign in"),
    h("p", "Enter an API token of this node. To create one, run ",
      h("code", "daemon api-token --role read"), " on it."),
    hasToken() && callout("bad", capitalize(error.message)),
    h("label", "API token", h("input", {
      name: "token", type: "password", required: true, autocomplete: "off", autofocus: true,
      pattern: "\\s*[!-~]+\\s*", title: "The token as printed, without spaces",
    })),
    h("button.primary", "Sign in"),
    h("p.muted", "The token stays in this tab until you close it or sign out."));
}

/** @param {SubmitEvent} event */
function submitToken(event) {
  event.preventDefault();
  setToken(String(new FormData(/** @type {HTMLFormElement} */ (event.target)).get("token")).trim());
}
