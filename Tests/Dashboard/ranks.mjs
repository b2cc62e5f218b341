// The steps of page.test.mjs about a task that runs on several nodes.

import { step } from "./browser.mjs";
import { isSound } from "./long-jobs.mjs";

const RANKS = "[aria-label=Ranks] tbody";

export async function showsRanks(page, { api, submit, reaches }) {
  const blocker = await submit("blocker", "sleep 600", { cpus: 2, constraints: ["node=node2"] });
  await reaches(blocker, "running");
  const script = "trap 'echo ends; exit 0' USR1; touch f$MAGPIE_RANK; printf 'r%s ' $MAGPIE_RANK; sleep 600 & wait";
  const id = await submit("pair", script, { nodes: 2, files: {} });
  await step("a task that gathers its nodes says what is missing", async () => {
    await page.go(`tasks/${id}`);
    await page.shows(".callout", "has 1 of 2 nodes (node1)");
    await page.shows(RANKS, /^0 claimed node1 1 waiting/);
    await page.shows("[aria-label='Why it waits']", "node1 the node has rank 0");
    await api(`/v1/tasks/${blocker}/cancel`, {});
    await page.shows(RANKS, /^0 running node1 1 running node2/);
    await isSound(page);
  });
  await step("a node's page has a rank under its task", async () => {
    await page.go(`nodes/${(await api("/v1/nodes")).find(({ name }) => name === "node2").id}`);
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
