// The steps of page.test.mjs that change something.

import assert from "node:assert/strict";
import { step } from "./browser.mjs";

export async function acts(page, ids, { api, reaches }) {
  await step("cancel asks first, and retry opens the new task", async () => {
    await page.go(`tasks/${ids.filler}`);
    await page.tabTo(".heading button:last-child");
    await page.press("Enter");
    await page.shows("dialog", "Cancel task filler-51");
    await page.press("Escape");
    await page.shows(".heading button:focus", "Cancel");
    assert.equal((await api(`/v1/tasks/${ids.filler}`)).cancel_requested, false);
    await page.press("Enter");
    await page.click("dialog button", "Cancel task");
    await reaches(ids.filler, "canceled");
    await page.click("button", "Retry");
    await page.click("dialog button", "Retry");
    await page.shows("h1", "filler-51 queued");
    assert.ok(!(await page.run(() => location.hash)).includes(ids.filler));
  });
  await step("drain shows the node's error, drains and resumes; a schedule pauses", async () => {
    await page.go("nodes?search=node2");
    await page.click("button", "Drain");
    await page.click("dialog input");
    await page.send("Input.insertText", { text: "é".repeat(150) });
    await page.press("Enter");
    await page.shows("dialog .callout", "The reason has 300 bytes");
    await page.run(() => document.querySelector("dialog input").select());
    await page.press(..."<b>fan", "Enter");
    await page.shows("tbody", /node2 <b>fan drain(ing|ed)/);
    await page.click("button", "Resume");
    await page.shows(".notice", "accepts tasks again");
    await page.shows("tbody", "node2 node=node2 alive");
    await page.go("schedules");
    await page.click("button", "Pause");
    await page.shows("tbody", "paused nightly");
  });
}
