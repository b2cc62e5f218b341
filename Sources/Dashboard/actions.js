// The page's actions, such as cancel or drain: buttons, confirmations and outcomes.

import { asAPIError, post } from "./api.js";
import { h } from "./dom.js";
import { redraw } from "./frame.js";
import { refresh } from "./poll.js";
import { link } from "./route.js";
import { isAdmin, mayChange } from "./session.js";
import { hasEnded, isUp } from "./states.js";
import { capitalize, shorten, shortID } from "./text.js";
import { callout } from "./widgets.js";

/**
 * @typedef {object} Action
 * @property {string} title
 * @property {{ content: import("./dom.js").Child, button: string }} [confirmation]
 * @property {(form: FormData) => Promise<string>} perform Returns what to tell the user.
 */

const NOTICE_MS = 8000;

/** @type {{ action: Action, isBusy: boolean, error?: string } | null} */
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
function button(text, action) {
  const onclick = () => {
    if (current?.isBusy) return announce(`Still waiting for the node: ${current.action.title}`);
    current = { action, isBusy: false };
    return action.confirmation ? redraw() : perform(new FormData());
  };
  return h("button", { type: "button", onclick, "aria-label": action.title }, text);
}

/** @param {FormData} form */
async function perform(form) {
  const attempt = current;
  if (!attempt || attempt.isBusy) return;
  Object.assign(attempt, { isBusy: true, error: undefined });
  redraw();
  const error = await attempt.action.perform(form).then(announce, (cause) => {
    const { isUnreachable, message } = asAPIError(cause);
    return capitalize(isUnreachable ? `${message}; the change may or may not have been made` : message);
  });
  current = error ? { action: attempt.action, isBusy: false, error } : null;
  refresh();
  redraw();
}

function dismiss() {
  if (!current?.isBusy) current = null;
  redraw();
}

/** The dialog for a confirmation or an error, and the message after a success. */
export function actionOverlays() {
  const confirmation = current?.action.confirmation;
  const isOpen = Boolean(confirmation || current?.error);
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
        confirmation?.content,
        current.error && callout("bad", current.error),
        h("div.controls",
          h("button", { type: "button", onclick: dismiss }, confirmation ? "Go back" : "Close"),
          confirmation && h("button.danger", { "aria-disabled": current.isBusy && "true" },
            current.isBusy ? "Waiting…" : confirmation.button)))),
    h("div.notice", { role: "status" }, notice),
  ];
}

/**
 * A Cancel or Retry button, if permitted.
 * @param {Task} task
 */
export function taskButton(task) {
  if (!mayChange(task)) return null;
  const kind = task.array ? "array" : "task";
  const name = task.name && !task.member ? shorten(task.name, 60) : shortID(task.id);
  if (hasEnded(task)) {
    return task.state !== "complete" && button(task.array ? "Retry incomplete members" : "Retry", {
      title: `Retry ${kind} ${name}`,
      async perform() {
        const reply = await post(`v1/tasks/${task.id}/retry`, {});
        location.hash = link(`tasks/${reply.task.id}`);
        return `Submitted again as ${shortID(reply.task.id)}. ${capitalize(reply.notice ?? "")}`;
      },
    });
  }
  const effect = task.array
    ? "Running members are stopped, and no more start."
    : "If it is running, it gets its stop signal and is killed after its grace period.";
  return !task.member && !task.cancel_requested && button("Cancel", {
    title: `Cancel ${kind} ${name}`,
    confirmation: { content: h("p", effect), button: `Cancel ${kind}` },
    perform: () => post(`v1/tasks/${task.id}/cancel`).then(() => `Canceling ${name}.`),
  });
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
  if (!isAdmin() || !isUp(node)) return null;
  if (node.drain) {
    return button("Resume", {
      title: `Resume node ${node.name}`,
      perform: () => post(`v1/nodes/${node.id}/resume`).then(() => `Node ${node.name} accepts tasks again.`),
    });
  }
  const content = [
    h("p", "The node starts no new tasks until you resume it. A task that is moved starts again from its beginning."),
    h("label", "Running tasks",
      h("select", { name: "deadline" }, DEADLINES.map(([value, title]) => h("option", { value }, title)))),
    h("label", "Reason (optional)", h("input", { name: "reason", maxlength: 200, autocomplete: "off" })),
  ];
  return button("Drain", {
    title: `Drain node ${node.name}`,
    confirmation: { content, button: "Drain node" },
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
  if (!mayChange(schedule) || schedule.state === "removed") return null;
  const [verb, result] = schedule.state === "paused" ? ["resume", "active"] : ["pause", "paused"];
  return button(capitalize(verb), {
    title: `${capitalize(verb)} schedule ${schedule.name}`,
    perform: () => post(`v1/schedules/${schedule.id}/${verb}`).then(() => `Schedule ${schedule.name} is ${result}.`),
  });
}
