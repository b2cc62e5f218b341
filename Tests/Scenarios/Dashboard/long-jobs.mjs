// The steps of page.test.mjs about jobs that run long: their use over time, attempts, checkpoints and failures.

import assert from "node:assert/strict";
import { step } from "./browser.mjs";
import { isSound } from "./layout.mjs";

const USE = "[aria-label='CPU and memory']";

export async function watchesLongJobs(page, ids, helpers) {
  await showsAttempts(page, ids, helpers);
  await showsCheckpoints(page, helpers);
  await showsFailures(page, helpers);
}

async function showsAttempts(page, ids, { api, submit, reaches }) {
  await step("a task on another node shows its use through its attempts, and the log of each", async () => {
    // The shell holds 20 MB.
    const script = "held=$(head -c 20000000 /dev/zero | tr '\\0' x); echo token $MAGPIE_FENCING_TOKEN; sleep 600";
    ids.train = await submit("train", script, { restart: "on-failure:3", constraints: ["node=node2"] });
    await page.go(`tasks/${ids.train}`);
    await page.shows(USE, /Last: [\d.]+ cores?, (19|[2-6]\d)[\d.]* MiB/);
    const first = (await api(`/v1/tasks/${ids.train}`)).token;
    await page.shows(".log", `token ${first}`);
    // The chosen sample stays chosen when the chart gains an attempt.
    await page.tabTo(`${USE} canvas`);
    await page.shows("canvas:focus + .tip", /cores? .*B$/);
    await api(`/v1/tasks/${ids.train}/signal`, { signal: 9 });
    await page.shows("[aria-label=Log] header", "Attempt 2 of 2");
    await page.shows("canvas:focus + .tip", /cores? .*B Attempt 1 on node2/);
    await page.until("the second attempt is measured", () => {
      document.activeElement.dispatchEvent(new KeyboardEvent("keydown", { key: "End" }));
      return document.querySelector("canvas:focus + .tip").textContent.includes("Attempt 2 on node2");
    });
    await page.click("[aria-label=Attempts] td a", "1");
    await page.shows(".log", new RegExp(`^token ${first}$`));
    assert.match(await page.run(() => document.querySelector("[aria-label=Log] a[download]").href), /attempt=1$/);
    await isSound(page);
    await page.click("[aria-label=Log] a", "Later");
    await page.shows(".log", new RegExp(`^token ${(await api(`/v1/tasks/${ids.train}`)).token}$`));
    await page.go(`nodes/${(await api("/v1/nodes")).find(({ name }) => name === "node2").id}?use=15m`);
    await page.shows(USE, /Most memory: (19|[2-9]\d)[\d.]* MiB/);
  });
  await step("parents have their names, or else their commands", async () => {
    const dependencies = [{ task: ids.train }, { task: ids.job, condition: "any" }];
    await page.go(`tasks/${await submit("report", "true", { dependencies })}`);
    await page.shows("[aria-label=Dependencies] tbody",
      /^train \w{12} running .* sh -c echo '<img .* failed any, met$/);
    await isSound(page);
    await api(`/v1/tasks/${ids.train}/cancel`, {});
    await reaches(ids.train, "canceled");
  });
}

async function showsCheckpoints(page, { api, submit, reaches }) {
  const whole = { cpus: 2, constraints: ["node=node2"] };
  await step("a checkpoint has its age or a warning, and a preempted task resumes from it", async () => {
    const script = "trap exit TERM; until [ -e /tmp/go ]; do sleep 0.1; done; echo 1 > '<b>/step'; sleep 600 & wait";
    const id = await submit("resumes", `trap 'touch /tmp/go' USR1; ${script}`, {
      ...whole, checkpoint: "<b>", checkpoint_every_seconds: 1, preemptible: true, priority: -5,
    });
    await page.go(`tasks/${id}`);
    await page.shows(".callout", "Checkpoint not stored: the folder is missing or empty");
    await page.shows(".facts", /Checkpoint none yet <b>\/, every 1s .* -5, preemptible/);
    await api(`/v1/tasks/${id}/signal`, { signal: 10 });
    await page.shows(".facts", /Checkpoint (now|\d+[sm] ago), \d+ B/);
    await page.until("the warning goes", () => !document.querySelector("main .callout"));
    const urgent = await submit("urgent", "true", whole);
    await page.shows("[aria-label=Attempts] tbody",
      /^2 running .* began at the checkpoint of [\d: -]+ 1 preempted .* began without a checkpoint/);
    await page.shows("[aria-label=Attempts] tbody", `preempted for ${urgent.slice(-12)}`);
    const retry = `client retry --from [0-9a-f]{8} ${id.slice(-12)} && client cancel ${id.slice(-12)}`;
    await page.shows("[aria-label=Checkpoints] tbody", new RegExp(`^Newest .* ${retry}`));
    await page.shows("[aria-label=Attempts] tbody", `client cp --attempt 1 ${id.slice(-12)}: attempt-1/`);
    await isSound(page);
    await page.go("timeline");
    await page.shows(".legend", "1 preempted");
    await api(`/v1/tasks/${id}/cancel`, {});
    await reaches(id, "canceled");
  });
}

async function showsFailures(page, { submit, reaches, markup }) {
  await step("an array lists its failed members in pages, with the ends of their logs", async () => {
    const script = `i=$MAGPIE_ARRAY_INDEX; seq 9; echo '${markup}' $i; [ $((i % 2)) = 0 ] && [ $i != 24 ] || exit 7`;
    const id = await submit("odd", script, { array: { indices: "1-24", chunk: 8 } });
    // Wait for the whole array, or the last chunk's members could briefly be on the first page.
    await reaches(id, "failed");
    await page.go(`tasks/${id}`);
    await page.shows("[aria-label='Failed members']", /^Failed members 13 of 24 .* 1–10 of 13/);
    const row = (index) => `${index} failed exit 7 on node\\d after \\w+ 6 7 8 9 <img [^/]*/b> ${index}`;
    await page.shows(".failures tbody", new RegExp(`^${[1, 3, 5, 7, 9, 11, 13, 15, 17, 19].map(row).join(" ")}$`));
    await isSound(page);
    await page.click("footer a", "Next");
    await page.shows(".failures tbody", new RegExp(`^${[21, 23, 24].map(row).join(" ")}$`));
    assert.equal(page.requests.filter((url) => url.includes(`${id}_21/logs`)).length, 1);
  });
}
