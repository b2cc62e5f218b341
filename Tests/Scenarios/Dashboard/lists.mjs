// The steps of page.test.mjs about long lists: their order, their bounds, and the IDs in them.

import { step } from "./browser.mjs";

export async function showsLists(page, { api, submit, reaches, program, unplaceable }) {
  await step("a list sorts all its pages, also by keyboard", async () => {
    await page.go("tasks?search=filler");
    await page.click("th a", "Task");
    await page.shows(".task-list", /Run time queued filler-0 .* filler-9 .* filler-10 .*1–50 of 53/);
    await page.press("Enter");
    await page.shows("tbody", /^queued filler-new .* filler-51 /);
  });
  await step("a sweep says when it is too large to be sorted or read whole", async () => {
    for (const [members, message] of [[1000, "it is not written yet"], [1001, "at most 1000 members; run: client"]]) {
      const id = await submit("wide", "true", { array: { indices: `1-${members}` }, files: {}, ...unplaceable });
      await page.go(`tasks/${id}?read=a&member-sort=Member&member-reverse=true`);
      await page.shows("[aria-label=Values] .callout", message);
      await page.shows("[aria-label=Values]", /Last line 1000 queued .* This covers the first 1,000 members/);
      await api(`/v1/tasks/${id}/cancel`, {});
      await reaches(id, "canceled");
    }
    await page.go("tasks");
    // The browser logs the refusal.
    page.problems = page.problems.filter((problem) => !/status of 400 .*\/numbers\//.test(problem));
  });
  await step("a Slurm job has the ID of client list and the number of sbatch, which finds it", async () => {
    const number = await program("client", "slurm", "sbatch", "--parsable", "-b", "now+1day", "--wrap", "true");
    await page.go(`tasks?search=${number}`);
    const [{ id }] = await api("/v1/tasks?label=slurm.cpus");
    await page.shows("tbody", new RegExp(`^queued wrap .*${id.slice(-12)} job ${number} `));
    await api(`/v1/tasks/${id}/cancel`, {});
    await reaches(id, "canceled");
  });
}
