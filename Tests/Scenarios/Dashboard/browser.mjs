// Drives headless Chromium through the DevTools protocol on a pipe, and starts `client dashboard` for it.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";

/** The timeout for every wait; only a failing test reaches it. */
const PATIENCE_MS = 300_000;
const KEY_CODES = { Tab: 9, Enter: 13, Escape: 27, End: 35, Home: 36, ArrowLeft: 37, ArrowRight: 39, ArrowDown: 40 };

/** Starts a program that ends with this process, however that ends. */
const spawnChild = (words, options) => spawn("/usr/bin/setpriv", ["--pdeathsig", "TERM", ...words], options);

/** Waits until `probe` returns something true, and returns that. `what` may be a function, called on failure. */
export async function eventually(what, probe) {
  for (const end = Date.now() + PATIENCE_MS; Date.now() < end; await sleep(25)) {
    const result = await probe();
    if (result) return result;
  }
  throw new Error(`never: ${typeof what === "function" ? await what() : what}`);
}

/** Runs one named part of a test. */
export async function step(name, body) {
  const began = Date.now();
  console.log(name);
  await body();
  console.log(`  passed in ${Date.now() - began} ms`);
}

/** Runs `client dashboard` for the node in MAGPIE_NODE, and returns its link. */
export async function startDashboard(client) {
  const child = spawnChild([client, "dashboard", "--no-open"], { stdio: ["ignore", "pipe", "pipe"] });
  let errors = "";
  child.stderr.on("data", (text) => (errors += text));
  for await (const link of createInterface(child.stdout)) return link;
  throw new Error(`client dashboard printed no link: ${errors}`);
}

export class Browser {
  #child;
  #nextID = 1;
  #pending = new Map();
  #listeners = new Map();
  folder = mkdtempSync(join(tmpdir(), "magpie-browser-"));

  constructor() {
    this.#child = spawnChild([
      ["/usr/bin/chromium", "/usr/bin/chromium-browser"].find(existsSync), "--headless", "--no-sandbox",
      "--disable-gpu", "--disable-dev-shm-usage", "--no-first-run", "--no-startup-window", "--remote-debugging-pipe",
      `--user-data-dir=${this.folder}/profile`,
      // The nodes' certificates are self-signed.
      "--ignore-certificate-errors",
      // Nothing leaves this machine: only loopback addresses resolve.
      "--disable-background-networking", "--disable-component-update", "--disable-extensions", "--no-proxy-server",
      "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.*",
    ], { stdio: ["ignore", "ignore", "ignore", "pipe", "pipe"] });
    let rest = "";
    this.#child.stdio[4].setEncoding("utf8").on("data", (text) => {
      const messages = (rest + text).split("\0");
      rest = messages.pop();
      for (const message of messages) this.#receive(JSON.parse(message));
    });
    this.#child.stdio[3].on("error", () => {});
    this.#child.on("exit", () => this.#pending.forEach(({ reject }) => reject(new Error("Chromium has ended"))));
  }

  #receive({ id, result, error, method, params, sessionId }) {
    if (id === undefined) this.#listeners.get(sessionId)?.(method, params);
    else if (error) this.#pending.get(id).reject(new Error(error.message));
    else this.#pending.get(id).resolve(result);
    this.#pending.delete(id);
  }

  send(method, params = {}, sessionId = undefined) {
    if (!this.#child.stdio[3].writable) return Promise.reject(new Error("Chromium has ended"));
    const id = this.#nextID++;
    this.#child.stdio[3].write(`${JSON.stringify({ id, method, params, sessionId })}\0`);
    return new Promise((resolve, reject) => this.#pending.set(id, { resolve, reject }));
  }

  /** Opens a window of its own, so that all pages are visible at once. */
  async open(url) {
    const { targetId } = await this.send("Target.createTarget", { url: "about:blank", newWindow: true });
    const { sessionId } = await this.send("Target.attachToTarget", { targetId, flatten: true });
    const page = new Page((method, params) => this.send(method, params, sessionId), targetId);
    this.#listeners.set(sessionId, (method, params) => page.observe(method, params));
    await Promise.all(["Runtime", "Log", "Network", "Page"].map((domain) => page.send(`${domain}.enable`)));
    await page.send("Emulation.setFocusEmulationEnabled", { enabled: true });
    await page.resize(1360, 900);
    await page.send("Page.navigate", { url });
    return page;
  }

  async close() {
    if (this.#child.exitCode === null && this.#child.signalCode === null) {
      this.send("Browser.close").catch(() => {});
      await once(this.#child, "exit");
    }
    rmSync(this.folder, { recursive: true, force: true, maxRetries: 10 });
  }
}

class Page {
  /** Uncaught errors, and errors and warnings on the console. */
  problems = [];
  /** The address of every request. */
  requests = [];

  constructor(send, targetId) {
    this.send = send;
    this.targetId = targetId;
  }

  observe(method, params) {
    if (method === "Network.requestWillBeSent") this.requests.push(params.request.url);
    if (method === "Runtime.exceptionThrown") this.problems.push(params.exceptionDetails.exception?.description);
    if (method === "Runtime.consoleAPICalled") this.problems.push(params.args[0]?.value);
    if (method === "Log.entryAdded" && ["error", "warning"].includes(params.entry.level)) {
      this.problems.push(`${params.entry.text} ${params.entry.url}`);
    }
  }

  /** Calls a function in the page. */
  async run(action, ...args) {
    const { result, exceptionDetails } = await this.send("Runtime.evaluate", {
      expression: `(${action})(...${JSON.stringify(args)})`, returnByValue: true, awaitPromise: true,
    });
    if (exceptionDetails) throw new Error(exceptionDetails.exception?.description);
    return result.value;
  }

  /** Waits until a function returns something true in the page; it may be loading meanwhile. */
  until(what, action, ...args) {
    const failure = async () => `${what}; the page shows: ${await this.text("body")} ${this.problems}`;
    return eventually(failure, () => this.run(action, ...args).catch(() => false));
  }

  /** The visible text of all elements that match, with single spaces. */
  text(selector) {
    return this.run((all) =>
      [...document.querySelectorAll(all)].map((each) => each.innerText).join(" ").replace(/\s+/g, " "), selector);
  }

  /** Waits until elements show a text or match a pattern. */
  shows(selector, expected) {
    const failure = async () => `${selector} shows ${expected}; page: ${await this.text("body")} ${this.problems}`;
    return eventually(failure, async () => {
      const text = await this.text(selector).catch(() => "");
      return expected instanceof RegExp ? expected.test(text) : text.includes(expected);
    });
  }

  /** Waits until the page has drawn what has changed. */
  nextFrame() {
    return this.run(() => new Promise((resolve) => requestAnimationFrame(() => requestAnimationFrame(resolve))));
  }

  /** Shows a view, and waits until it has its data. */
  async go(route) {
    await this.run((hash) => (location.hash = hash), `#/${route}`);
    await this.nextFrame();
    await this.until(`${route} loads`, () => document.querySelector("main") && !document.querySelector(".loading"));
  }

  /** Clicks with the mouse on the first element that matches and begins with a text, or at an offset in it. */
  async click(selector, text = "", offset = null) {
    const point = await this.until(`${selector} with '${text}'`, (all, start, at) => {
      const element = [...document.querySelectorAll(all)].find((each) => each.textContent.startsWith(start));
      // A dialog may stay open briefly after its action shows, and would swallow the click.
      if (document.querySelector("dialog[open]")?.contains(element) === false || element.ariaDisabled) return null;
      element.scrollIntoView({ block: "nearest" });
      const box = element.getBoundingClientRect();
      return { x: box.x + (at?.x ?? box.width / 2), y: box.y + (at?.y ?? box.height / 2) };
    }, selector, text, offset);
    for (const type of ["mousePressed", "mouseReleased"]) {
      await this.send("Input.dispatchMouseEvent", { type, ...point, button: "left", clickCount: 1 });
    }
  }

  async press(...keys) {
    for (const key of keys) {
      const text = key === "Enter" ? "\r" : key.length === 1 ? key : undefined;
      await this.send("Input.dispatchKeyEvent", { type: "keyDown", key, text, windowsVirtualKeyCode: KEY_CODES[key] });
      await this.send("Input.dispatchKeyEvent", { type: "keyUp", key, windowsVirtualKeyCode: KEY_CODES[key] });
    }
  }

  /** Presses Tab until an element that matches has the focus. */
  tabTo(selector) {
    return eventually(`Tab reaches ${selector}`, async () => {
      for (let count = 0; count < 20; count++) {
        if (await this.run((wanted) => document.activeElement.matches(wanted), selector)) return true;
        await this.press("Tab");
      }
      return false;
    });
  }

  resize(width, height, deviceScaleFactor = 1) {
    return this.send("Emulation.setDeviceMetricsOverride", { width, height, deviceScaleFactor, mobile: width < 500 });
  }

  setColorScheme(value) {
    return this.send("Emulation.setEmulatedMedia", { features: [{ name: "prefers-color-scheme", value }] });
  }
}
