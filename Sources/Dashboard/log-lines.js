// The last lines of a log, in bounded memory.

export const LINES_MAX = 2000;
/** Longer lines are broken. */
const LINE_LENGTH_MAX = 2000;
/** The most characters kept; browsers lay out long lines slowly. */
const LENGTH_MAX = 400_000;

/** Terminal sequences, also unfinished ones at the end: CSI (colours, cursor), OSC (titles, links), and short ones. */
// eslint-disable-next-line no-control-regex
const ESCAPES = /\x1b(?:\[[0-?]*[ -/]*(?:[@-~]|$)|\][^\x07\x1b]*(?:\x07|\x1b\\|$)|[ -/]*(?:[0-~]|$))/g;

/** @typedef {{ number: number, kind: string, raw: string, rank?: number }} Line `kind` is a stream or "note". */

/**
 * A line without terminal sequences. Only the last redraw of a progress bar is kept.
 * @param {Line} line
 */
export const plain = ({ raw }) => raw.replace(ESCAPES, "").replace(/\r+$/, "").replace(/^.*\r/s, "");

export class LogLines {
  /** @type {Line[]} */
  lines = [];
  /** Whether lines were dropped at the start. */
  isCut = false;
  /** @type {Map<string, { decoder: TextDecoder, open: Line | null }>} */
  #streams = new Map();
  #count = 0;

  /**
   * Adds output, which may end within a line or a character.
   * @param {string} kind
   * @param {Uint8Array} bytes
   * @param {number} [rank] Keeps the lines of this rank apart from the others'.
   */
  write(kind, bytes, rank) {
    const key = `${kind} ${rank}`;
    const stream = this.#streams.get(key) ?? { decoder: new TextDecoder(), open: null };
    this.#streams.set(key, stream);
    if (stream.open && stream.open.number < this.lines[0].number) stream.open = null;
    stream.decoder.decode(bytes, { stream: true }).split("\n").forEach((piece, index, pieces) => {
      const isEnded = index < pieces.length - 1;
      if (!piece && !isEnded) return;
      let line = stream.open ?? this.#add(kind, "", rank);
      let rest = line.raw + piece;
      if (rest.length > LINE_LENGTH_MAX) rest = rest.slice(rest.lastIndexOf("\r", rest.length - 3) + 1);
      for (; rest.length > LINE_LENGTH_MAX; rest = rest.slice(LINE_LENGTH_MAX)) {
        line.raw = rest.slice(0, LINE_LENGTH_MAX);
        line = this.#add(kind, "", rank);
      }
      line.raw = rest;
      stream.open = isEnded ? null : line;
    });
    this.#trim();
  }

  /**
   * Adds a line that is not the task's output.
   * @param {string} text
   */
  note(text) {
    this.#streams.clear();
    this.#add("note", text);
    this.#trim();
  }

  /**
   * @param {string} kind
   * @param {string} raw
   * @param {number} [rank]
   */
  #add(kind, raw, rank) {
    const line = { number: this.#count++, kind, raw, rank };
    this.lines.push(line);
    return line;
  }

  #trim() {
    let first = this.lines.length;
    for (let length = 0; first > 0 && this.lines.length - first < LINES_MAX && length < LENGTH_MAX; first--) {
      length += this.lines[first - 1].raw.length;
    }
    this.isCut ||= first > 0;
    this.lines.splice(0, first);
  }
}
