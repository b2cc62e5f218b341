// Keeps the overview open, and prints what it shows as a line of JSON whenever that changes. Ends on SIGTERM.
// Usage: MAGPIE_NODE=… node watch.mjs CLIENT. DashboardPage.swift reads the lines.

import { setTimeout as sleep } from "node:timers/promises";
import { Browser, startDashboard } from "./browser.mjs";

function read() {
  const text = (selector) => document.querySelector(selector)?.innerText;
  // Former members come last, and a member of the same name replaces them.
  const rows = [...document.querySelectorAll(".node-list tbody tr")].reverse();
  return JSON.stringify({
    isStale: Boolean(text(".stale-warning")),
    isHealthy: text(".health h2") && text(".health h2") === "Healthy",
    health: text(".health") ?? "",
    nodes: Object.fromEntries(rows.map((row) => [row.querySelector("a").innerText, row.cells[1].innerText.trim()])),
  });
}

let isWanted = true;
process.on("SIGTERM", () => (isWanted = false));
const browser = new Browser();
try {
  const page = await browser.open(await startDashboard(process.argv[2]));
  await page.shows(".top", "Overview");
  for (let last = ""; isWanted; await sleep(100)) {
    const reading = await page.run(read);
    if (reading !== last) console.log(reading);
    last = reading;
    // Failed requests are expected while the node is down; script errors are not.
    const errors = page.problems.filter((problem) => !problem.startsWith("Failed to load resource"));
    if (errors.length > 0) throw new Error(errors.join("\n"));
  }
} finally {
  await browser.close();
}
process.exit();
