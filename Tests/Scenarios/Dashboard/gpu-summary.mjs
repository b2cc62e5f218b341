// The steps of page.test.mjs about the overview's first screen: is a GPU free, and who has the others?

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { eventually, step } from "./browser.mjs";
import { isSound } from "./layout.mjs";

const GPUS = "[aria-label=GPUs]";
const GIB = 2 ** 30;

/** Runs in the page, and returns the text of an element that is in the window before any scrolling. */
function firstScreen(selector) {
  scrollTo(0, 0);
  const walker = document.createTreeWalker(document.querySelector(selector) ?? new Text(), NodeFilter.SHOW_TEXT);
  const words = [];
  while (walker.nextNode()) {
    const range = new Range();
    range.selectNodeContents(walker.currentNode);
    const { width, right, bottom } = range.getBoundingClientRect();
    if (width > 0 && right <= innerWidth && bottom <= innerHeight) words.push(walker.currentNode.data);
  }
  return words.join(" ").replace(/\s+/g, " ").replaceAll(" ,", ",");
}

/** Waits until the GPU panel has all these texts on the first screen of a phone and of a laptop. */
async function answers(page, ...expected) {
  for (const size of [[390, 844], [1360, 768]]) {
    await page.resize(...size);
    await page.nextFrame();
    let text = "";
    const lacking = () => expected.filter((each) => !(each instanceof RegExp ? each.test(text) : text.includes(each)));
    await eventually(() => `at ${size}, the first screen has ${lacking()}, not ${text} ${page.problems}`, async () => {
      text = await page.run(firstScreen, GPUS);
      return lacking().length === 0;
    });
  }
  await isSound(page, GPUS);
}

/** Runs in the page, and replaces the nodes and shares: the test's nodes have no driver, and are only two. */
function pretend(nodes, shares) {
  window.realJSON = window.realJSON ?? Response.prototype.json;
  Response.prototype.json = !nodes ? window.realJSON : async function pretended() {
    const answer = await window.realJSON.call(this);
    if (this.url.endsWith("/overview")) answer.nodes = nodes.map((each) => ({ ...answer.nodes[0], ...each }));
    return this.url.endsWith("/shares") ? shares : answer;
  };
}

const node = (name, used, gpus, more = {}) => ({
  id: name.replace(/\W/g, ""), name, state: "alive", eligible: true, labels: [], reserved: { cpus: 0, memory: 0 },
  resources: { gpu: { used, total: gpus.length ?? gpus, memory: 80 * GIB } },
  gpus: gpus.map?.((card, index) =>
    ({ name: `${index}`, model: "A100", memory: 80 * GIB, used: 0, percent: 90, busy: false, ...card })),
  ...more,
});

const share = (submitter, gpus, holders, queued) => ({
  submitter, gpus, queued: 0, running: 1, reserved: { cpus: 1, memory: 1 }, share: 0.1, queued_for_gpus: queued,
  gpu_holders: holders.map(([task, count, ...nodes]) => ({ task, name: task, gpus: count, nodes })),
});

/** A card in each state, and a node of each kind. */
function mixedCluster() {
  const parts = [1, 2].map((index) => ({ task: `sweep_${index}`, submitter: "chen", memory: 8 * GIB, used: 10 * GIB }));
  const nodes = [
    node("gpu1", 3, [
      { task: "notebook", submitter: "ana", idle_seconds: 7530 }, { task: "notebook", submitter: "ana" },
      { task: "sweep_1", parts, used: 20 * GIB }, {},
    ]),
    node("gpu2", 0, [{ busy: true, outside: "eve's <b>x</b>", used: 70 * GIB }, { model: "T4", memory: 16 * GIB }]),
    node("counted", 1, 3, { labels: ["gpu=v100"] }),
    node("dead", 1, 4, { state: "dead", eligible: false }),
    node("drained", 0, [{}], { drain: { state: "drained" } }),
    node("broken", 0, [{}], { problems: ["gpu_driver_failing"] }),
    node("gone", 0, 8, { state: "left" }),
  ];
  return [nodes, [
    share("ana", 2, [["notebook", 2, "gpu1"]]), share("chen", 0.2, [["sweep", 0.2, "gpu1"]], 30),
    share("bob", 2, [["fit", 1, "counted"], ["stuck", 1, "dead"]], 1),
  ]];
}

/** 2,048 cards with long names, in which every line of the panel has more than it may show. */
function largeCluster() {
  const long = (text) => `${text}-<b>\u202e${"long-name-".repeat(20)}`;
  const nodes = Array.from({ length: 256 }, (_, index) => node(long(`n${index}`), 6, [
    { model: long(`model${index % 7}`) }, { busy: true, outside: long("eve") },
    ...Array(6).fill({ task: `t${index}`, submitter: long(`u${index % 32}`), idle_seconds: 60 + 60 * index }),
  ], index % 8 === 0 && { drain: { state: "draining" } }));
  // The shares lack the task that idles longest, as if its owner had too many larger ones.
  const shares = Array.from({ length: 32 }, (_, user) => share(long(`u${user}`), 48,
    nodes.slice(0, -1).flatMap(({ name }, index) => (index % 32 === user ? [[`t${index}`, 6, name]] : [])), 5000));
  for (const holder of shares.flatMap((each) => each.gpu_holders)) holder.name = long(holder.task);
  return [nodes, shares];
}

export async function leadsWithGPUs(page, { api }) {
  await step("a cluster without GPUs sees nothing of them, and is asked nothing more", async () => {
    const views = [
      ["", "main h2", /^Healthy Waiting Failures Queue Shares Nodes Timeline$/],
      ["nodes?show=gpus", "main th", /^Node State Lock Tasks Cores Memory Action$/],
      ["users", "main h2, [aria-label='Shares now'] th", /^Shares now User Share Cores Memory Running Queued Usage$/],
    ];
    for (const [route, selector, expected] of views) {
      await page.go(route);
      await page.shows(selector, expected);
      assert.doesNotMatch(await page.text("main"), /GPU(?!-hours)/);
    }
    assert.deepEqual(page.requests.filter((url) => url.endsWith("/limits")), []);
    assert.doesNotMatch(JSON.stringify(await api("/v1/shares")), /gpu/);
  });
  await step("only a card that a task could get is free, and idle holders come first", async () => {
    await page.go("");
    await page.run(pretend, ...mixedCluster());
    await answers(page, "4 of 15 GPUs free 4 free 5 held 1 of them idle 1 used outside 5 unavailable",
      "1 × A100 80 GiB on gpu1 (GPU 3) 1 × T4 16 GiB on gpu2 (GPU 1) 2 × v100 on counted (2 GPUs; no readings)",
      "Held by ana 2, bob 2, chen 0.2", "For parts about 60 GiB on gpu1 (GPU 2) Outside 1 on gpu2 (eve's <b>x</b>)",
      "Unavailable 3 on dead (dead), 1 on drained (drained) and 1 more node", "31 tasks for GPUs: chen 30, bob 1",
      "ana notebook 2 GPUs on gpu1 1 of 2 idle for 2h 5m bob fit 1 GPU on counted bob stuck 1 GPU on dead node dead " +
      "chen sweep 2 × 8 GiB on gpu1 90% use");
    await isSound(page);
    await page.click(`${GPUS} header a`, "All GPUs");
    await page.shows(GPUS, /notebook notebook of ana idle for 2h 5m .* no readings – – tasks hold 1 of 3 2 free/);
    await page.shows(GPUS, /drained GPU 0 [^G]*GiB 90% unavailable: drained broken .* unavailable: driver failing$/);
    assert.equal(await page.text(".node-list"), "");
    await isSound(page);
    await page.go("");
  });
  await step("one card, and thousands with long names, are answered on the first screen", async () => {
    await page.run(pretend, [node("desk", 0, [{}], { cpus: 1, reserved: { cpus: 1, memory: 0 } })], []);
    await answers(page, "1 of 1 GPU free", "1 × A100 80 GiB on desk (GPU 0; no free core)");
    // The node's table shows the task, and its reading does not yet.
    await page.run(pretend, [node("desk", 1, [{}])], [share("ana", 1, [["fit", 1, "desk"]])]);
    await answers(page, "No GPU is free 1 held Held by ana 1");
    await page.run(pretend, ...largeCluster());
    await answers(page, "224 of 2,048 GPUs free", "128 of other models", /Held by u0-<b><U\+202E>.* and 27 more users/,
      /u31-\S+ t255 6 GPUs on n255-\S+ idle for 4h 16m u30-\S+ t254-<b>/);
    await page.shows(`${GPUS} .caption`, "Other tasks hold 1,488 GPUs");
    assert.ok(await page.run((selector) => document.querySelectorAll(`${selector} *`).length < 300, GPUS));
    await page.run(pretend, null);
    await page.shows(GPUS, /^$/);
  });
}

/** Gives both nodes two stand-in GPUs for good. `guest` is a page of the role `user`. */
export async function showsRealHolders(page, guest, { api, submit, reaches, program, cdi }) {
  const devices = ["zero", "full"].map((name, index) =>
    ({ name: `${index}`, containerEdits: { deviceNodes: [{ path: `/dev/gpu-${name}`, hostPath: `/dev/${name}` }] } }));
  writeFileSync(`${cdi}/gpu.json`, JSON.stringify({ cdiVersion: "0.7.0", kind: "example.com/gpu", devices }));
  const ids = [];
  await step("real GPUs are free, and then held by ranks and members, also as a user sees them", async () => {
    await Promise.all([page.go(""), guest.go("")]);
    await answers(page, "4 of 4 GPUs free", "4 × GPU on node1 (GPU 0, 1), node2 (GPU 0, 1)");
    ids.push(await submit("pair", "sleep 600", { nodes: 2, gpus: 1, cpus: 0.1 }));
    await reaches(ids[0], "running");
    ids.push(await submit(undefined, "sleep 600", { gpus: 1, cpus: 0.1, array: { indices: "1-5", chunk: 1 } }));
    for (const [viewer, command] of [[page, "sh -c sleep 600"], [guest, "sh"]]) {
      await answers(viewer, "No GPU is free 4 held Held by root 4", "Queued 3 tasks for GPUs: root 3",
        `root pair 2 GPUs on 2 nodes root ${command} 2 GPUs on 2 nodes`);
    }
    await page.shows(".node-list", /GPUs Cores Memory Action node1 .* 2 of 2 0 free/);
  });
  await step("the Users page has GPUs and limits", async () => {
    await page.go("users");
    await page.shows("[aria-label='Shares now']", /Share GPUs .* Need a GPU root 100% 4 .* 3 /);
    await page.shows("[aria-label=Limits]", "No limits.");
    await program("client", ...(await page.text("[aria-label=Limits] code")).split(" ").slice(1));
    await program("client", "limits", "set", "root", "--gpus", "4", "--timeout", "3d");
    await guest.go("users");
    for (const viewer of [page, guest]) {
      await viewer.shows("[aria-label=Limits]", /ci 0 of 2 no limit root 4 of 4 3d everyone else 2 no limit/);
      await isSound(viewer);
    }
  });
  await step("the GPUs of a drained node are not free", async () => {
    for (const id of ids.reverse()) await api(`/v1/tasks/${id}/cancel`, {});
    await api("/v1/nodes/node2/drain", {});
    await page.go("");
    await answers(page, "2 of 4 GPUs free", /Unavailable 2 on node2 \(drained\)$/);
    await api("/v1/nodes/node2/resume", {});
    await answers(page, "4 of 4 GPUs free");
  });
}
