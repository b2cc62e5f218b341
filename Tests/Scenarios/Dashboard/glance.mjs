// The steps of page.test.mjs about the at-a-glance view: headline, counts, waits, and charts beside a long log.

import assert from "node:assert/strict";
import { step } from "./browser.mjs";
import { isSound } from "./layout.mjs";

const [WAITING, FAILURES] = ["[aria-label=Waiting]", "[aria-label=Failures]"];

/** Waits until the window shows all of a text, without scrolling and without an ellipsis. */
export const showsWhole = (page, selector, text) => page.until(`all of '${text}' is in view`, (all, wanted) => {
  const element = [...document.querySelectorAll(all)].find((each) => each.textContent.includes(wanted));
  const range = new Range();
  range.selectNodeContents(element);
  const [inner, outer] = [range, element.closest("td") ?? element].map((each) => each.getBoundingClientRect());
  return inner.height > 0 && inner.right <= outer.right && inner.bottom <= Math.min(outer.bottom, innerHeight);
}, selector, text);

export async function isTrueAtAGlance(page, { api, submit, reaches, program }, ids) {
  const before = (await api("/v1/overview")).tasks.failed;
  const array = await submit("limping", "[ $MAGPIE_ARRAY_INDEX = 3 ] && sleep 600", {
    array: { indices: "1-7", chunk: 1, max_parallel: 1 },
  });
  const talker = await submit("talker", "seq 5000; sleep 600");
  await step("the headline is that of client health, and waits and failures are beside it", async () => {
    await page.go("");
    const [verdict, tolerance] = (await program("client", "health")).split("\n");
    await page.shows(".verdict", `${verdict.replace(/^healthy:/, "Healthy")} ${tolerance}`);
    await page.shows(".tiles", "Queued 20,057 53 tasks + 20,004 members");
    await page.shows(WAITING,
      /^Waiting 53 tasks \+ 20,004 members .* filler-0 .*running limping .*4 queued .* 51 more$/);
    await page.shows(".tiles", `Failed ${before + 2} ${before} tasks + 2 members`);
    await page.shows(FAILURES,
      new RegExp(`^Failures ${before} tasks \\+ 2 members .* failed odd .*limping .*2 failed`));
    await showsWhole(page, `${WAITING} .wait`, (await api(`/v1/tasks/${ids.filler}`)).waiting.reason);
    await page.shows("[aria-label=Timeline] .legend", /^\D*failed\D*$/);
    await isSound(page);
  });
  await step("a task with a work folder is not told to ask for one", async () => {
    const id = await submit("tidy", "true", { files: {} });
    await reaches(id, "complete");
    await page.go(`tasks/${id}`);
    await page.shows("[aria-label=Files]", "left no new or changed files.");
  });
  await step("a sweep's page shows each member's values as text, with its last line", async () => {
    const id = await submit("sweep", 'echo "score $lr"', { array: { indices: "1-2" }, grid: ["lr=0.10,<b>x"] });
    await reaches(id, "complete");
    await page.go(`tasks/${id}`);
    const rows = /Member lr State .*1 0\.10 complete .*score 0\.10 2 <b>x complete .*score <b>x/;
    await page.shows("[aria-label=Values]", rows);
  });
  await step("the counts have the members of a running array, and lead to it", async () => {
    await page.go("tasks");
    await page.shows(".task-list", /running limping .*2 failed/);
    await page.click(".choices a", "Queued 53 + 20,004 members");
    await page.shows("[aria-label='Unfinished arrays with queued members'] tbody", /^running limping .*4 queued/);
    await page.click(".choices a", `Failed ${before} + 2 members`);
    await page.shows("[aria-label='Unfinished arrays with failed members'] tbody", /^running limping .*2 failed/);
    await page.shows(".task-list footer", `${before} of ${before}`);
    await page.go("tasks?state=failed&search=limping");
    await page.shows(".task-list", /^No other tasks match\.$/);
    await page.go("tasks?state=failed&search=nothing-has-this-name");
    await page.shows(".task-list", /^No tasks match\./);
  });
  await step("a long log leaves the charts and its own last line in view", async () => {
    await page.go(`tasks/${talker}`);
    await showsWhole(page, "[aria-label='CPU and memory'] .caption", "Most memory");
    await showsWhole(page, ".log .stdout", "5000");
    assert.equal(await page.run(() => scrollY), 0);
  });
  await api(`/v1/tasks/${array}/cancel`, {});
  // Later steps need this task, whose log stays open on the page.
  ids.talker = talker;
}
