// Shows one of a task's files: as text, or as a PNG or JPEG picture.
//
// The content stays inert. Its first bytes decide what it is, never its name. Text becomes a text node, and a picture
// becomes pixels on a canvas, so the content never has an address that a browser could open as a page.

import { asAPIError, request } from "./api.js";
import { h } from "./dom.js";
import { redraw } from "./frame.js";
import { bytes, capitalize, number } from "./text.js";
import { callout, empty } from "./widgets.js";

/** @typedef {import("./dom.js").Child} Child */

/** Of a longer text, the start is shown. */
const TEXT_SIZE_BYTES_MAX = 256 << 10;
const PICTURE_SIZE_BYTES_MAX = 16 << 20;
/** A small file can unpack to gigabytes, so this is checked in its header. */
const PICTURE_PIXELS_MAX = 32_000_000;
const PICTURE_SIDE_MAX = 16_384;
const PNG_START = [0x89, 0x50, 0x4e, 0x47, 0x0d, 0x0a, 0x1a, 0x0a];
const JPEG_START = [0xff, 0xd8, 0xff];

/** @type {{ url: string, abort: AbortController, content: Child } | null} */
let opened = null;

/** @param {Uint8Array} content */
const pictureStart = (content) =>
  [PNG_START, JPEG_START].find((start) => start.every((byte, index) => content[index] === byte));

/**
 * Reads a file up to the bound for its kind.
 * @param {Response} response
 */
async function readStart(response) {
  const reader = response.body?.getReader();
  const buffer = new Uint8Array(PICTURE_SIZE_BYTES_MAX);
  let size = 0;
  for (let part = await reader?.read(); part && !part.done; part = await reader?.read()) {
    buffer.set(part.value.subarray(0, buffer.length - size), size);
    size += part.value.length;
    const sizeMax = pictureStart(buffer) ? PICTURE_SIZE_BYTES_MAX : TEXT_SIZE_BYTES_MAX;
    if (size > sizeMax) {
      await reader?.cancel();
      return { content: buffer.subarray(0, sizeMax), isCut: true };
    }
  }
  return { content: buffer.subarray(0, size), isCut: false };
}

/**
 * The width and height in a picture's header.
 * @param {Uint8Array} content
 * @throws If the header is damaged.
 */
function pictureSize(content) {
  const data = new DataView(content.buffer, 0, content.length);
  if (pictureStart(content) === PNG_START) {
    if (data.getUint32(12) !== 0x49484452) throw new RangeError("the first chunk is not IHDR");
    return [data.getUint32(16), data.getUint32(20)];
  }
  for (let at = 2; data.getUint8(at) === 0xff;) {
    const marker = data.getUint8(at + 1);
    // Markers C0 to CF start a frame, except for three that start tables.
    const isFrame = marker >> 4 === 0xc && ![0xc4, 0xc8, 0xcc].includes(marker);
    if (isFrame) return [data.getUint16(at + 7), data.getUint16(at + 5)];
    // These markers have no length, so a decoder would find another frame than this loop.
    if (marker < 0xc0 || (marker >= 0xd0 && marker <= 0xda)) break;
    at += marker === 0xff ? 1 : 2 + data.getUint16(at + 2);
  }
  throw new RangeError("there is no frame header");
}

/** @param {Uint8Array} content */
async function picture(content) {
  const [width, height] = pictureSize(content);
  const size = `${number(width)} × ${number(height)} pixels`;
  if (width * height > PICTURE_PIXELS_MAX || Math.max(width, height) > PICTURE_SIDE_MAX) {
    return empty(`This picture has ${size}, too many for this page. Download it.`);
  }
  const bitmap = await createImageBitmap(new Blob([content]));
  const after = (/** @type {HTMLCanvasElement} */ canvas) => canvas.getContext("2d")?.drawImage(bitmap, 0, 0);
  return h("canvas.picture", { width: bitmap.width, height: bitmap.height, role: "img", "aria-label": size, after });
}

/**
 * @param {Uint8Array} content
 * @param {boolean} isCut
 */
function text(content, isCut) {
  const isUTF16 = content[0] === 0xff && content[1] === 0xfe;
  if (!isUTF16 && content.includes(0)) return empty("This is neither text nor a PNG or JPEG picture. Download it.");
  // As a stream, so that a character which the bound has cut is left out.
  const decoded = new TextDecoder(isUTF16 ? "utf-16le" : "utf-8").decode(content, { stream: isCut });
  if (!decoded) return empty("This file is empty.");
  return [
    h("pre.text", { tabindex: 0, role: "region", "aria-label": "Content" }, decoded.replace(/\r\n?/g, "\n")),
    isCut && h("p.caption", `This is the first ${bytes(TEXT_SIZE_BYTES_MAX)}. Download the file for the rest.`),
  ];
}

/**
 * @param {string} url
 * @param {AbortSignal} signal
 * @returns {Promise<Child>}
 */
async function load(url, signal) {
  const { content, isCut } = await readStart(await request(url, { signal }));
  if (!pictureStart(content)) return text(content, isCut);
  if (isCut) return empty(`This picture is larger than ${bytes(PICTURE_SIZE_BYTES_MAX)}. Download it.`);
  return picture(content).catch(() => empty("This file starts like a picture, but is damaged or something else."));
}

/**
 * The content of the file at an address of the API; it is read once.
 * @param {string} url
 */
export function fileView(url) {
  if (opened?.url !== url) {
    opened?.abort.abort();
    /** @type {NonNullable<typeof opened>} */
    const file = { url, abort: new AbortController(), content: h("div.empty.loading", "Loading…") };
    load(url, file.abort.signal).catch((error) => callout("bad", capitalize(asAPIError(error).message)))
      .then((content) => {
        file.content = content;
        redraw();
      });
    opened = file;
  }
  return h("div.file-view", { key: url }, opened.content);
}

/** Frees the content once the page no longer shows it. */
export function releaseFile() {
  if (document.querySelector(".file-view")) return;
  opened?.abort.abort();
  opened = null;
}
