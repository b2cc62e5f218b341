// The resources of a retry. After a task has hit a limit, the form proposes more, as `RetryAdvice` does in the client.

import { h } from "./dom.js";
import { failedIDs } from "./failed-members.js";
import { amountField, amountIn, SIZE_UNITS, TIME_UNITS } from "./fields.js";
import { poll } from "./poll.js";
import { hasTimedOut, timeLimit } from "./states.js";
import { bytes, duration } from "./text.js";
import { callout } from "./widgets.js";

/** How many of an array's failed members are looked at. */
const MEMBERS_MAX = 20;

/**
 * A limit, if the user has set it.
 * @param {Task} task
 * @param {"cpus" | "memory"} name
 */
const ownLimit = ({ spec }, name) => (spec?.unnamed_limits?.includes(name) ? undefined : spec?.[name]);

/**
 * Twice the limit that was hit, or else the peak and a quarter, rounded up to a power of two; 0 for no advice.
 * @param {Task} task
 */
function moreMemory(task) {
  if (!task.out_of_memory) return 0;
  const [limit, peak] = [ownLimit(task, "memory"), task.usage?.memory_peak ?? 0];
  if (limit && !task.causes?.includes("node_out_of_memory")) return 2 * limit;
  return peak > (task.spec?.memory ?? 0) ? 2 ** (Math.floor(Math.log2(1.25 * peak)) + 1) : 0;
}

/** @param {Task} task */
export function retryFields(task) {
  /** @type {import("./poll.js").Polled<Task>[]} */
  const failures = task.array
    ? failedIDs(task, MEMBERS_MAX).map((id) => poll(`v1/tasks/${id}`, 600_000))
    : [{ data: task }];
  if (failures.some(({ data, error }) => !data && !error)) return null;
  const ended = failures.flatMap(({ data }) => data ?? []);
  const memory = Math.max(0, ...ended.map(moreMemory));
  const limit = timeLimit(task);
  const seconds = limit && ended.some(hasTimedOut) ? 2 * limit : 0;
  const subject = task.array ? "Members" : "It";
  const placeholder = "As before";
  return [
    h("p", task.array ? "The members that are not complete run again, each with:" : "The task runs again, with:"),
    memory > 0 && callout("warn", `${subject} ran out of memory, so ${bytes(memory)} is proposed.`),
    seconds > 0 && callout("warn", `${subject} ran out of time, so ${duration(seconds * 1000)} is proposed.`),
    amountField("Memory", "memory", memory || ownLimit(task, "memory"), { units: SIZE_UNITS, placeholder }),
    amountField("Time limit", "timeout", seconds || limit, { units: TIME_UNITS, placeholder }),
    h("div.amount",
      amountField("Cores", "cpus", ownLimit(task, "cpus"), { placeholder }),
      amountField("GPUs", "gpus", task.spec?.gpus, { placeholder, step: 1 })),
    Boolean(task.spec?.gpus ?? task.spec?.gpu_memory) && amountField(
      "GPU memory, in place of whole GPUs", "gpu_memory", undefined, { units: SIZE_UNITS, placeholder }),
  ];
}

/**
 * The `changes` of the request; an empty field changes nothing.
 * @param {FormData} form
 */
export function retryChanges(form) {
  const [memory, part] = [amountIn(form, "memory"), amountIn(form, "gpu_memory")];
  return {
    memory: memory && Math.ceil(memory), timeout_seconds: amountIn(form, "timeout"),
    cpus: amountIn(form, "cpus"), gpus: part ? undefined : amountIn(form, "gpus"), gpu_memory: part && Math.ceil(part),
  };
}
