// The steps of page.test.mjs about results: a sweep's numbers and its retry, and the files of a task.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { step } from "./browser.mjs";
import { isSound } from "./layout.mjs";

const VALUES = "[aria-label=Values]";
const FILES = "[aria-label=Files]";
const FAILURES = "[aria-label=Failures]";

export async function showsResults(page, ids, helpers) {
  await showsASweep(page, ids, helpers);
  await opensFiles(page, helpers);
}

/** Waits until the sweep's table begins with these members. */
const hasOrder = (page, members) => page.shows(`${VALUES} td:first-child a`, new RegExp(`^${members}( |$)`));

async function showsASweep(page, ids, { api, submit, reaches, program }) {
  // Member 22 has the lowest loss, 3 has diverged, and 2 needs more than 16 MiB.
  const script = [
    "i=$MAGPIE_ARRAY_INDEX; [ $i != 2 ] || held=$(head -c 12000000 /dev/zero | tr '\\0' x)$(printf %8000000s)",
    "case $i in 2) l=2e-3;; 3) l=NaN;; 22) l=1.23456789e-4;; *) l=$((i + 5));; esac",
    'echo "{\\"loss\\": $l, \\"<b>acc\\": $i}" > r$i.json',
  ].join("; ");
  const id = await submit("tune", script, {
    array: { indices: "1-22", chunk: 1 }, grid: ["lr=0.1,0.01", "seed=1,2,3,4,5,6,7,8,9,10,11"], files: {},
    memory: 16 << 20,
  });
  await reaches(id, "failed");
  await step("the overview lists a failed sweep", async () => {
    await page.go("");
    await page.shows(FAILURES, "failed tune");
  });
  await step("a sweep shows the numbers of a file, and sorts them over all its pages", async () => {
    await page.go(`tasks/${id}`);
    await page.click(`${VALUES} input`);
    await page.press(..."r{index}.json", "Enter");
    await page.shows(`${VALUES} .callout`, "r{index}.json: for member 2 it is missing");
    await page.click(`${VALUES} th a`, "loss");
    await hasOrder(page, "22 1 4 5 6");
    await page.shows(`${VALUES} tbody`, /^22 0\.01 11 complete 22 0\.000123457 /);
    await isSound(page);
    await page.click(`${VALUES} th a`, "loss");
    await hasOrder(page, "21 20");
    await page.click(`${VALUES} footer a`, "Next");
    await hasOrder(page, "3 2");
  });
  await step("a retry proposes more memory, and is shown as one sweep with its original", async () => {
    await page.click(".heading button", "Retry");
    await page.shows("dialog", "ran out of memory, so 32 MiB is proposed");
    await isSound(page);
    await page.run(() => document.querySelector("dialog [name=memory]").select());
    await page.press(..."200", "Enter");
    await page.shows("main .callout", `Retries 1 member of ${id.slice(-12)}`);
    ids.retry = await page.run(() => location.hash.split("/")[2]);
    assert.equal((await api(`/v1/tasks/${ids.retry}`)).spec.memory, 200 << 20);
    await reaches(ids.retry, "complete");
    const read = ["--read", "r{index}.json", "--sort", "loss", "-o", "json"];
    const order = JSON.parse(await program("client", "compare", ids.retry, ...read)).map(({ member }) => member);
    assert.deepEqual(order.slice(0, 3), [22, 2, 1]);
    for (const shown of [ids.retry, id]) {
      await page.go(`tasks/${shown}?read=r{index}.json&member-sort=loss`);
      await hasOrder(page, order.slice(0, 20).join(" "));
      await page.shows(`${VALUES} tbody`, " 2 retried 0.1 2 complete 2 0.002 ");
    }
    await page.shows("main .callout", `Retried as ${ids.retry.slice(-12)} complete`);
    await page.go("");
    await page.shows(FAILURES, /^Failures (?!.*tune)/);
    const { tasks } = await api("/v1/overview");
    for (const part of [".tiles", FAILURES]) {
      await page.shows(part, new RegExp(`Fail\\w+ ([\\d,]+ )?${tasks.failed + tasks.lost} tasks`));
    }
  });
}

/** Runs in the page, and draws a green picture. */
function drawPicture(type) {
  const canvas = Object.assign(document.createElement("canvas"), { width: 1500, height: 40 });
  Object.assign(canvas.getContext("2d"), { fillStyle: "#0f0" }).fillRect(0, 0, 1500, 40);
  return canvas.toDataURL(type).split(",")[1];
}

async function opensFiles(page, { submit, reaches, shared }) {
  const [png, jpeg] = await Promise.all(["image/png", "image/jpeg"].map(async (type) =>
    Buffer.from(await page.run(drawPicture, type), "base64")));
  const script = "<script>window.hasRun = true</script><img src=x onerror='window.hasRun = true'>";
  const svg = `<svg xmlns="http://www.w3.org/2000/svg" onload="window.hasRun = true">${script}</svg>`;
  const bomb = Buffer.from(png);
  bomb.writeUInt32BE(30_000, 20);
  const padded = (size) => Buffer.concat([png], size);
  const files = [
    ["plot.png", png], ["photo.jpg", jpeg], ["full.png", padded(16 << 20)],
    ["page.html", script, script], ["drawing.svg", svg, svg], ["drawing.png", svg, svg],
    ["script.png", Buffer.concat([png.subarray(0, 8), Buffer.from(script)]), "damaged or something else"],
    ["bomb.png", bomb, "1,500 × 30,000 pixels, too many"], ["heavy.png", padded((16 << 20) + 1), "larger than 16 MiB"],
    ["full.txt", "end".padStart(256 << 10), /end$/], ["long.txt", "end!".padStart((256 << 10) + 1), /end This is the/],
    ["model.bin", Buffer.alloc(9), "neither text nor"],
  ];
  for (const [name, content] of files) writeFileSync(`${shared}/file-${name}`, content);
  const id = await submit("plots", 'for f in /shared/file-*; do cp $f "${f#*-}"; done', {
    files: {}, volumes: [`${shared}:/shared`], memory: 200 << 20,
  });
  await reaches(id, "complete");
  await step("text and pictures open in the page within their bounds, and nothing in them runs", async () => {
    await page.go(`tasks/${id}`);
    for (const [name, , text] of files) {
      await page.click(`${FILES} td a`, name);
      if (text) await page.shows(".file-view", text);
      else {
        await page.until(`${name} is green`, () => {
          const [red, green] = document.querySelector("canvas.picture").getContext("2d").getImageData(9, 9, 1, 1).data;
          return red < 9 && green > 240;
        });
      }
      if (["plot.png", "drawing.svg"].includes(name)) await isSound(page);
      assert.equal(await page.run(() => document.querySelectorAll(".file-view pre *").length), 0, name);
      await page.click(`${FILES} a`, "Close");
    }
    assert.equal(await page.run(() => window.hasRun), undefined);
  });
}
