// Looks at TensorBoard and at the dashboard's page of a sweep, for Scripts/trials/runs, and saves pictures of both.
//
//   node look.mjs TENSORBOARD_URL TASK_ID FOLDER

import { writeFileSync } from "node:fs";
import { Browser, startDashboard } from "../Dashboard/browser.mjs";

const [board, id, folder] = process.argv.slice(2);
const browser = new Browser();

async function save(page, name) {
  const { data } = await page.send("Page.captureScreenshot");
  writeFileSync(`${folder}/${name}.png`, Buffer.from(data, "base64"));
}

try {
  // A browser without a GPU draws the curves only as SVG.
  const curves = await browser.open(`${board}/?forceSVG=true&tagFilter=loss#timeseries`);
  await curves.shows("runs-selector", /version_0.*version_0\.task-\d.*version_0\.task-\d/);
  await curves.shows("scalar-card", /loss.*79.*79.*79/);
  await curves.until("the curves are drawn", () => document.querySelectorAll("line-chart svg path").length >= 3);
  await save(curves, "tensorboard");
  const page = await browser.open(await startDashboard("client"));
  await page.shows(".verdict", /./);
  await page.go(`tasks/${id}`);
  await page.shows("[aria-label=Values]", /1 0\.01 complete .*2 0\.03 complete .*3 0\.1 complete .*loss/);
  await save(page, "dashboard");
} finally {
  await browser.close();
}
process.exit(0);
