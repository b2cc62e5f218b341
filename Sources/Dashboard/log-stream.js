// Reads or follows one task's log, and resumes after a broken connection without repeating output.

import { asAPIError, request } from "./api.js";
import { LINES_MAX, LogLines } from "./log-lines.js";
import { withQuery } from "./route.js";
import { capitalize } from "./text.js";

const RETRY_MS = 2000;
/** After processing output this long, pause equally long to keep the page responsive. */
const SLICE_MS = 20;

export class LogStream {
  buffer = new LogLines();
  hasEnded = false;
  /** @type {import("./api.js").APIError | null} */
  error = null;
  /** @type {AbortController | null} */
  #abort = null;
  /** @type {string | undefined} */
  #cursor;
  #retryAt = 0;
  #onChange;

  /**
   * @param {string} id
   * @param {() => void} onChange
   * @param {{ follow?: "true", attempt?: number, tail?: number, rank?: number, brief?: "true" }} part
   *   Without an attempt, the newest is read.
   */
  constructor(id, onChange, part) {
    this.id = id;
    this.part = part;
    this.#onChange = onChange;
  }

  /** Connects, unless it is connected, has read everything, or has only just failed. */
  resume() {
    if (this.#abort || this.hasEnded || performance.now() < this.#retryAt) return;
    const abort = new AbortController();
    this.#abort = abort;
    this.#read(abort.signal).catch((error) => {
      if (!abort.signal.aborted) this.error = asAPIError(error);
    }).finally(() => {
      this.#abort = null;
      this.#retryAt = abort.signal.aborted ? 0 : performance.now() + RETRY_MS;
      this.#onChange();
    });
  }

  /** Closes the connection; a browser allows only six per host. */
  pause() {
    this.#abort?.abort();
  }

  /** @param {AbortSignal} signal */
  async #read(signal) {
    // One line more than is kept, so that the buffer knows whether there are earlier ones.
    const { tail = LINES_MAX + 1, ...query } = this.part;
    const start = this.#cursor ? { from: this.#cursor } : { tail };
    const path = withQuery(`v1/tasks/${this.id}/logs`, { ...query, ...start });
    const response = await request(path, { signal, headers: { Accept: "application/x-ndjson" } });
    this.error = null;
    const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
    let rest = "";
    let workedMs = 0;
    for (let part = await reader?.read(); part && !part.done; part = await reader?.read()) {
      const lines = (rest + part.value).split("\n");
      rest = lines.pop() ?? "";
      for (const line of lines.filter(Boolean)) {
        const began = performance.now();
        this.#take(JSON.parse(line));
        this.#onChange();
        workedMs += performance.now() - began;
        if (workedMs < SLICE_MS) continue;
        workedMs = 0;
        await new Promise((resolve) => setTimeout(resolve, SLICE_MS));
      }
    }
    this.hasEnded ||= !query.follow;
  }

  /** @param {LogFrame} frame */
  #take(frame) {
    if (frame.notice) this.buffer.note(capitalize(frame.notice));
    else if (frame.isNewAttempt) this.buffer.note("A new attempt starts here.");
    else if (frame.hasGap) this.buffer.note("Some output is missing here.");
    if (frame.data) {
      const text = atob(frame.data);
      const bytes = new Uint8Array(text.length);
      for (let index = 0; index < text.length; index++) bytes[index] = text.charCodeAt(index);
      this.buffer.write(frame.stream ?? "stdout", bytes, frame.rank);
    }
    this.#cursor = frame.cursor ?? this.#cursor;
    this.hasEnded ||= Boolean(frame.end || frame.isPast);
  }
}
