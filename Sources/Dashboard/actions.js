// The page's actions, such as cancel or drain: buttons, confirmations and outcomes.

import { asAPIError, post } from "./api.js";
import { h } from "./dom.js";
import { redraw } from "./frame.js";
import { refresh } from "./poll.js";
import { mayChange, runsQueue } from "./session.js";
import { isUp } from "./states.js";
import { capitalize } from "./text.js";
import { callout } from "./widgets.js";

/**
 * @typedef {object} Action
 * @property {string} title
 * @property {{ content: () => import("./dom.js").Child, button: string, isDangerous?: boolean }} [confirmation]
 *   Its content is `null` while it loads.
 * @property {(form: FormData) => Promise<string | Effect[]>} perform Returns what to tell the user.
 */

const NOTICE_MS = 8000;

/** @type {{ action: Action, isBusy: boolean, error?: string, effects?: Effect[] } | null} */
let current = null;
let notice = "";
let noticeTimer = 0;

/**
 * Shows a message for a few seconds.
 * @param {string} text
 */
export function announce(text) {
  notice = text;
  clearTimeout(noticeTimer);
  if (text) noticeTimer = setTimeout(() => announce(""), NOTICE_MS);
  redraw();
}

/**
 * @param {string} text
 * @param {Action} action
 */
export function button(text, action) {
  const onclick = () => {
    if (current?.isBusy) return announce(`Still waiting for the node: ${current.action.title}`);
    current = { action, isBusy: false };
    return action.confirmation ? redraw() : perform(new FormData());
  };
  const isWaiting = current?.isBusy && "true";
  return h("button", { type: "button", onclick, "aria-label": action.title, "aria-disabled": isWaiting }, text);
}

/** @param {FormData} form */
async function perform(form) {
  const attempt = current;
  if (!attempt || attempt.isBusy) return;
  Object.assign(attempt, { isBusy: true, error: undefined });
  redraw();
  try {
    const outcome = await attempt.action.perform(form);
    const effects = typeof outcome === "string" ? [{ in_effect: true, message: outcome }] : outcome;
    // What is not in effect stays in the dialog until the user has seen it.
    const isDone = effects.every(({ in_effect: isInEffect }) => isInEffect);
    announce(isDone ? effects.map(({ message }) => capitalize(message)).join(" ") : "");
    current = isDone ? null : { action: attempt.action, isBusy: false, effects };
  } catch (cause) {
    const { isUnreachable, message } = asAPIError(cause);
    const error = capitalize(isUnreachable ? `${message}; the change may or may not have been made` : message);
    current = { action: attempt.action, isBusy: false, error };
  }
  refresh();
  redraw();
}

function dismiss() {
  if (!current?.isBusy) current = null;
  redraw();
}

/** The dialog for a confirmation, a warning or an error, and the message after a success. */
export function actionOverlays() {
  const confirmation = current?.effects ? undefined : current?.action.confirmation;
  const content = confirmation?.content();
  const isOpen = Boolean(confirmation || current?.error || current?.effects);
  // The browser restores the focus only if the dialog closes before its content is removed.
  if (!isOpen) document.querySelector("dialog")?.close();
  const onsubmit = (/** @type {SubmitEvent} */ event) => {
    event.preventDefault();
    perform(new FormData(/** @type {HTMLFormElement} */ (event.target)));
  };
  const after = (/** @type {HTMLDialogElement} */ dialog) => isOpen && !dialog.open && dialog.showModal();
  return [
    h("dialog", { after, oncancel: dismiss, "aria-labelledby": "dialog-title" },
      isOpen && current && h("form", { onsubmit },
        h("h2", { id: "dialog-title" }, current.action.title),
        content === null ? h("div.empty.loading", "Loading…") : content,
        current.effects?.map((effect) => callout(effect.in_effect ? "good" : "warn", capitalize(effect.message))),
        current.error && callout("bad", current.error),
        h("div.controls",
          h("button", { type: "button", onclick: dismiss }, confirmation ? "Go back" : "Close"),
          confirmation && content && h("button", {
            class: confirmation.isDangerous ? "danger" : "primary", "aria-disabled": current.isBusy && "true",
          }, current.isBusy ? "Waiting…" : confirmation.button)))),
    h("div.notice", { role: "status" }, notice),
  ];
}

const DEADLINES = [
  ["", "Let them finish"], ["3600", "Move them after 1 hour"], ["600", "Move them after 10 minutes"],
  ["60", "Move them after 1 minute"], ["0", "Move them now"],
];

/**
 * A Drain or Resume button, if permitted.
 * @param {ClusterNode} node
 */
export function nodeButton(node) {
  if (!runsQueue() || !isUp(node)) return null;
  if (node.drain) {
    return button("Resume", {
      title: `Resume node ${node.name}`,
      perform: () => post(`v1/nodes/${node.id}/resume`).then(() => `Node ${node.name} accepts tasks again.`),
    });
  }
  const content = () => [
    h("p", "The node starts no new tasks until you resume it. A task that is moved starts again from its beginning."),
    h("label", "Running tasks",
      h("select", { name: "deadline" }, DEADLINES.map(([value, title]) => h("option", { value }, title)))),
    h("label", "Reason (optional)", h("input", { name: "reason", maxlength: 200, autocomplete: "off" })),
  ];
  return button("Drain", {
    title: `Drain node ${node.name}`,
    confirmation: { content, button: "Drain node", isDangerous: true },
    async perform(form) {
      const deadline = form.get("deadline");
      /** @type {DrainStatus} */
      const status = await post(`v1/nodes/${node.id}/drain`, {
        deadline_seconds: deadline ? Number(deadline) : undefined, reason: form.get("reason") || undefined,
      });
      return [`Node ${node.name} is ${status.state}.`, ...status.warnings.map(capitalize)].join(" ");
    },
  });
}

/**
 * A Pause or Resume button, if permitted.
 * @param {Schedule} schedule
 */
export function scheduleButton(schedule) {
  if (!(mayChange(schedule) || runsQueue()) || schedule.state === "removed") return null;
  const [verb, result] = schedule.state === "paused" ? ["resume", "active"] : ["pause", "paused"];
  return button(capitalize(verb), {
    title: `${capitalize(verb)} schedule ${schedule.name}`,
    perform: () => post(`v1/schedules/${schedule.id}/${verb}`).then(() => `Schedule ${schedule.name} is ${result}.`),
  });
}
