// The steps of page.test.mjs about a task that runs on several nodes.

import assert from "node:assert/strict";
import { eventually, step } from "./browser.mjs";
import { showsWhole } from "./glance.mjs";
import { isSound } from "./layout.mjs";

const RANKS = "[aria-label=Ranks] tbody";

/** Runs in the page, and changes the node's answers: real ranks are between claim and start only for a moment. */
function holdRanksBack(id) {
  const { json } = Response.prototype;
  window.releaseRanks = () => Object.assign(Response.prototype, { json }) && null;
  Response.prototype.json = async function heldBack() {
    const answer = await json.call(this);
    for (const rank of answer.ranks ?? []) {
      Object.assign(rank, { state: rank.rank ? "claimed" : "ready", started: null });
    }
    for (const span of answer.attempts ?? []) if (span.task === id) span.unstarted = true;
    return answer;
  };
}

export async function showsRanks(page, { api, submit, reaches }) {
  const blocker = await submit("blocker", "sleep 600", { cpus: 2, constraints: ["node=node2"] });
  await reaches(blocker, "running");
  const script = "trap 'echo ends; exit 0' USR1; touch f$MAGPIE_RANK; printf 'r%s ' $MAGPIE_RANK; sleep 600 & wait";
  const id = await submit("pair", script, { nodes: 2, files: {} });
  await step("a task that waits for its nodes says all of what is missing, in the list too", async () => {
    await eventually("one node has room", async () =>
      (await api(`/v1/tasks/${id}`)).waiting?.reason.includes("1 of 2 nodes"));
    for (const [route, selector] of [["tasks", ".wait"], [`tasks/${id}`, ".callout"]]) {
      await page.go(route);
      await showsWhole(page, selector, "1 of 2 nodes");
    }
    await page.shows("[aria-label='Why it waits']", /node1.*node2/);
    await page.shows("[aria-label=Log]", "The log appears here when the task starts");
    await api(`/v1/tasks/${blocker}/cancel`, {});
    await page.shows(RANKS, /^0 running (node1 1 running node2|node2 1 running node1)/);
    await isSound(page);
  });
  await step("a rank that has not started does not look as if it ran", async () => {
    await page.run(holdRanksBack, id);
    await page.shows(RANKS, /^0 ready node\d not started 1 claimed node\d not started$/);
    assert.equal(await page.text(`${RANKS} .busy`), "");
    await page.go("timeline");
    await page.shows(".legend", /\d not started/);
    await page.run(() => window.releaseRanks());
  });
  await step("a node's page has a rank under its task", async () => {
    await page.go(`tasks/${id}`);
    await page.shows(RANKS, /1 running node/);
    const [, second] = (await page.text(RANKS)).match(/node\d/g);
    await page.go(`nodes/${(await api("/v1/nodes")).find(({ name }) => name === second).id}`);
    await page.shows("[aria-label='Running tasks'] tbody", /pair rank 1 .* 2 nodes/);
    await page.click("[aria-label='Running tasks'] td a", "pair");
  });
  await step("the log has whole lines of all ranks, and each rank has its log and files", async () => {
    for (const line of ["0 r0", "1 r1"]) await page.shows(".log", line);
    await api(`/v1/tasks/${id}/signal`, { signal: 10 });
    await page.shows(".log", /^(0 r0 ends 1 r1 ends|1 r1 ends 0 r0 ends)$/);
    await page.shows("[aria-label='Files of rank 0'] tbody", /^f0 /);
    for (const rank of ["1", "0"]) {
      await page.click(`${RANKS} a`, rank);
      await page.shows(".log", new RegExp(`^r${rank} ends$`));
      await page.shows(`[aria-label='Files of rank ${rank}'] tbody`, `f${rank}`);
    }
    await isSound(page);
  });
}
