// The steps of page.test.mjs that change something.

import assert from "node:assert/strict";
import { step } from "./browser.mjs";
import { isSound } from "./layout.mjs";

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

/** Runs in the page, and changes the node's answers: a healthy cluster confirms every change in time. */
function leaveUnconfirmed() {
  const { json } = Response.prototype;
  Response.prototype.json = async function unconfirmed() {
    const answer = await json.call(this);
    if (!answer.effects) return answer;
    Object.assign(Response.prototype, { json });
    return { ...answer, effects: [{ in_effect: false, message: "node2 has not confirmed <b>it</b>" }] };
  };
}

export async function corrects(page, { api, submit, reaches, unplaceable }) {
  await step("a running task gets more time, and the page says who changed and canceled it", async () => {
    const id = await submit("tight", "sleep 600", { timeout_seconds: 3600 });
    await reaches(id, "running");
    await page.go(`tasks/${id}`);
    await page.click("button", "More time");
    await page.click("dialog button", "Set the limit");
    await page.shows(".facts", /Time limit 2h, .* left/);
    await page.shows("[aria-label=Changes] tbody", /root .*2h/);
    await page.until("the node has answered", () => !document.querySelector("dialog[open]"));
    await page.run(leaveUnconfirmed);
    await page.click("button", "More time");
    await page.click("dialog [name=unlimited]");
    await page.click("dialog button", "Set the limit");
    await page.shows("dialog .callout.warn", "Node2 has not confirmed <b>it</b>");
    await isSound(page);
    await page.click("dialog button", "Close");
    await page.shows(".heading button", /^Cancel$/);
    assert.equal((await api(`/v1/tasks/${id}`)).timeout_seconds, undefined);
    await api(`/v1/tasks/${id}/cancel`, {});
    await page.shows("main .callout", "Canceled by root");
  });
  await step("a queued task is held and released", async () => {
    const id = await submit("patient", "true", unplaceable);
    await page.go(`tasks/${id}`);
    await page.click("button", "Hold");
    await page.shows(".heading", "patient held Release");
    await page.go("tasks?search=patient");
    await page.shows("tbody", /^held patient/);
    await page.click("tbody a", "patient");
    await page.click("button", "Release");
    await page.shows(".heading", "patient queued Hold");
    assert.equal((await api(`/v1/tasks/${id}`)).held, undefined);
  });
}
