// What a user can do with a task: give it more time, hold, release, cancel and retry it.

import { button } from "./actions.js";
import { APIError, post } from "./api.js";
import { h } from "./dom.js";
import { amountField, amountIn, TIME_UNITS } from "./fields.js";
import { retryChanges, retryFields } from "./retry-form.js";
import { link } from "./route.js";
import { mayChange, runsQueue } from "./session.js";
import { hasEnded, timeLimit } from "./states.js";
import { capitalize, duration, shorten, shortID } from "./text.js";
import { runTime } from "./widgets.js";

/** @param {Task} task */
const kindOf = (task) => (task.array ? "array" : "task");

/** @param {Task} task */
const nameOf = (task) => (task.name && !task.member ? shorten(task.name, 60) : shortID(task.id));

/** @param {Task} task */
const subjectOf = (task) => `${kindOf(task)} ${nameOf(task)}`;

/**
 * @param {Task} task
 * @param {object} changes
 * @returns {Promise<Effect[]>}
 */
const update = async (task, changes) => (await post(`v1/tasks/${task.id}/update`, changes)).effects;

/**
 * @param {Task} task
 * @param {number} limit
 */
function timeButton(task, limit) {
  const soFar = !task.array && task.state === "running" ? `, and it has run for ${runTime(task)}` : "";
  const content = () => [
    h("p", `${task.array ? "Each member's" : "Its"} limit is ${duration(limit * 1000)}${soFar}.`),
    amountField("New limit, from the start", "timeout", 2 * limit, { units: TIME_UNITS }),
    h("label.check", h("input", { type: "checkbox", name: "unlimited" }), "No limit"),
  ];
  return button("More time", {
    title: `More time for ${subjectOf(task)}`,
    confirmation: { content, button: "Set the limit" },
    async perform(form) {
      if (form.has("unlimited")) return update(task, { unlimited: true });
      const seconds = amountIn(form, "timeout");
      if (!seconds) throw new APIError(400, "invalid", "enter a time limit, or choose No limit");
      return update(task, { timeout_seconds: seconds });
    },
  });
}

/** @param {Task} task */
function holdButton(task) {
  const verb = task.held ? "Release" : "Hold";
  return button(verb, { title: `${verb} ${subjectOf(task)}`, perform: () => update(task, { hold: !task.held }) });
}

/** @param {Task} task */
function cancelButton(task) {
  const effect = task.array
    ? "Running members are stopped, and no more start."
    : "If it is running, it gets its stop signal and is killed after its grace period.";
  return button("Cancel", {
    title: `Cancel ${subjectOf(task)}`,
    confirmation: { content: () => h("p", effect), button: `Cancel ${kindOf(task)}`, isDangerous: true },
    perform: () => post(`v1/tasks/${task.id}/cancel`).then(() => `Canceling ${nameOf(task)}.`),
  });
}

/** @param {Task} task */
const retryButton = (task) => button(task.array ? "Retry incomplete members" : "Retry", {
  title: `Retry ${subjectOf(task)}`,
  confirmation: { content: () => retryFields(task), button: "Retry" },
  async perform(form) {
    const reply = await post(`v1/tasks/${task.id}/retry`, { changes: retryChanges(form) });
    location.hash = link(`tasks/${reply.task.id}`);
    return `Submitted again as ${shortID(reply.task.id)}. ${capitalize(reply.notice ?? "")}`;
  },
});

/**
 * The buttons that the task's state and the caller's role allow.
 * @param {Task} task
 */
export function taskButtons(task) {
  if (hasEnded(task)) return mayChange(task) && task.state !== "complete" && retryButton(task);
  if (!mayChange(task) && !runsQueue()) return null;
  if (task.member || task.cancel_requested) return null;
  const limit = timeLimit(task);
  const canWait = task.array ? Boolean(task.array.counts.queued) : task.state === "queued";
  return [limit && timeButton(task, limit), (task.held || canWait) && holdButton(task), cancelButton(task)];
}
