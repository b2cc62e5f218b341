// The links between an array and its retries.

import { h } from "./dom.js";
import { poll } from "./poll.js";
import { withQuery } from "./route.js";
import { hasEnded } from "./states.js";
import { taskBadge } from "./task-table.js";
import { plural } from "./text.js";
import { callout, taskLink } from "./widgets.js";

/** A retry names its original, but not the reverse. So many later arrays of the same name are searched. */
const ARRAYS_MAX = 200;

/**
 * The arrays that continue an array, oldest first.
 * @param {Task} task
 */
export function retriesOf(task) {
  if (!task.array || !task.spec?.files || !hasEnded(task) || task.state === "complete") return [];
  /** @type {import("./poll.js").Polled<Task[]>} */
  const { data = [] } = poll(withQuery("v1/tasks", {
    kind: "array", name: task.name, since: task.submitted, keep: "oldest", limit: ARRAYS_MAX, stale: "true",
  }), 3000);
  return data.filter(({ array }) => array?.retry_of?.includes(task.id));
}

/**
 * @param {Task} task
 * @param {Task[]} retries
 */
export function retryLinks({ array }, retries) {
  const earlier = array?.retry_of;
  return array && (earlier || retries.length > 0) && callout("idle",
    earlier && h("div", `Retries ${plural(array.members, "member")} of `,
      earlier.map((id, index) => [index > 0 && ", ", taskLink(id)]), "."),
    retries.map((retry) => h("div", "Retried as ", taskLink(retry.id), " ", taskBadge(retry))));
}
