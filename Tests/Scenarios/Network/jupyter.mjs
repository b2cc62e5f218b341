// Opens JupyterLab in Chromium, and runs a cell in a new notebook: node jupyter.mjs LINK NODE_NAME

import { Browser } from "../Dashboard/browser.mjs";

const [link, node] = process.argv.slice(2);
const browser = new Browser();
try {
  const page = await browser.open(link);
  await page.until("the page has loaded", () =>
    document.querySelector(".jp-LauncherCard") && !document.querySelector("#jupyterlab-splash"));
  await page.click(".jp-LauncherCard[data-category='Notebook']");
  await page.shows("#jp-main-statusbar", "Idle");
  await page.click(".jp-Notebook .cm-content");
  await page.send("Input.insertText", { text: "import os; print(6 * 7, 'on', os.environ['MAGPIE_NODE_NAME'])" });
  await page.click("[data-command='notebook:run-cell-and-select-next']");
  await page.shows(".jp-OutputArea-output", `42 on ${node}`);
} finally {
  await browser.close();
}
