// Which GPUs are free, and who holds the others. All views count this way.
//
// The task table says how many GPUs of a node are held, and by whom. Only the node's own readings name its cards, and
// they are missing if it only counts its GPUs, or is out of reach.

import { isMember, isUp, nodeState } from "./states.js";
import { bytes, shortID } from "./text.js";

/** Less memory than this on a shared card is not worth naming. */
const ROOM_BYTES_MIN = 2 ** 30;

/** @param {number[]} values */
export const sum = (values) => values.reduce((total, value) => total + value, 0);

/** @param {ClusterNode} node */
export const hasGPUs = (node) => isMember(node) && node.resources?.gpu !== undefined;

/**
 * Why no task gets a GPU of this node now; empty if one can.
 * @param {ClusterNode} node
 */
export function obstacleOf(node) {
  if (nodeState(node) !== "alive") return nodeState(node);
  if (node.problems?.includes("gpu_driver_failing")) return "driver failing";
  return node.eligible ? "" : "takes no tasks";
}

/**
 * Divides a node's GPUs into held, used outside, unavailable and free ones. A card with a part counts as held.
 * @param {ClusterNode} node
 */
export function stockOf(node) {
  const { used = 0, total = 0 } = node.resources?.gpu ?? {};
  const cards = (isUp(node) && node.gpus) || [];
  // The table and the readings lag behind each other, so a card is free only if both say so.
  const held = Math.max(used, cards.filter(({ task }) => task).length);
  const outside = cards.filter(({ task, busy }) => !task && busy).length;
  const [rest, obstacle] = [Math.max(total - held - outside, 0), obstacleOf(node)];
  const free = obstacle ? 0 : rest;
  return { node, cards, held, outside, obstacle, free, unavailable: rest - free, total: held + outside + rest };
}

/** @typedef {ReturnType<typeof stockOf>} Stock */
/** @typedef {{ node: ClusterNode, count: number, names: string[] }} Place */

/**
 * The free GPUs by model and memory, largest first; the nodes with the most of them come first.
 * @param {Stock[]} stocks
 */
export function freeKinds(stocks) {
  /** @type {Map<string, { title: string, memory: number, places: Place[] }>} */
  const kinds = new Map();
  for (const { node, cards, free } of stocks) {
    const label = node.labels.find((each) => each.startsWith("gpu="))?.slice("gpu=".length);
    const unheld = cards.filter(({ task, busy }) => !task && !busy);
    for (let index = 0; index < free; index++) {
      /** @type {Partial<Card>} */
      const { name, model = label ?? "GPU", memory = 0 } = unheld[index] ?? {};
      const title = memory ? `${model} ${bytes(memory)}` : model;
      const kind = kinds.get(title) ?? { title, memory, places: [] };
      kinds.set(title, kind);
      if (kind.places.at(-1)?.node !== node) kind.places.push({ node, count: 0, names: [] });
      const place = kind.places[kind.places.length - 1];
      place.count++;
      // If a task has just been claimed, it is not known yet which card it gets.
      if (name !== undefined && unheld.length === free) place.names.push(name);
    }
  }
  for (const { places } of kinds.values()) places.sort((a, b) => b.count - a.count);
  return [...kinds.values()].sort((a, b) => b.memory - a.memory);
}

/**
 * The card that is in use and has the most memory left for a task with `--gpu-memory`.
 * @param {Stock[]} stocks
 */
export function largestRoom(stocks) {
  return stocks.filter(({ node, obstacle }) => !obstacle && node.resources?.gpu?.memory)
    .flatMap(({ node, cards }) => cards.filter(({ task, busy, parts }) => parts || (busy && !task)).map((card) => {
      const { memory = 0, used = 0, parts = [] } = card;
      const taken = sum(parts.map((part) => Math.max(part.memory, part.used ?? 0)));
      const others = Math.max(used - sum(parts.map((part) => part.used ?? part.memory)), 0);
      return { node, card, room: card.busy && card.used === undefined ? 0 : memory - taken - others };
    }))
    .filter(({ room }) => room >= ROOM_BYTES_MIN).sort((a, b) => b.room - a.room).at(0);
}

/**
 * The task of an ID, or the array of a member's.
 * @param {string} id
 */
export const listedID = (id) => id.split("_")[0];

/** @typedef {GPUHolder & { submitter?: string, cards: Card[], parts: Part[], idle: number[] }} Holder */

/**
 * The tasks and arrays that hold GPUs, with their cards: those that idle longest first, and then the largest.
 * @param {Stock[]} stocks
 * @param {Share[]} shares
 * @returns {Holder[]}
 */
export function holdersOf(stocks, shares) {
  /** @type {Map<string, Holder>} */
  const holders = new Map(shares.flatMap(({ submitter, gpu_holders: own = [] }) =>
    own.map((holder) => [holder.task, { ...holder, submitter, cards: [], parts: [], idle: [] }])));
  const listed = new Set(holders.keys());
  for (const { node, cards } of stocks) {
    for (const card of cards) {
      for (const user of card.parts ?? [card]) {
        const task = listedID(user.task ?? "");
        // The shares list only each user's largest holders, and an idle one must not be missed.
        if (!holders.has(task) && card.idle_seconds === undefined) continue;
        const holder = holders.get(task) ??
          { task, name: shortID(task), submitter: user.submitter, gpus: 0, nodes: [], cards: [], parts: [], idle: [] };
        holders.set(task, holder);
        if (card.parts) holder.parts.push(/** @type {Part} */ (user));
        if (!listed.has(task)) {
          holder.gpus += (user.memory ?? 1) / (card.memory ?? user.memory ?? 1);
          if (!holder.nodes.includes(node.name)) holder.nodes.push(node.name);
        }
        if (holder.cards.at(-1) === card) continue;
        holder.cards.push(card);
        if (card.idle_seconds !== undefined) holder.idle.push(card.idle_seconds);
      }
    }
  }
  const idleness = (/** @type {Holder} */ { idle }) => Math.max(0, ...idle);
  return [...holders.values()].sort((a, b) => idleness(b) - idleness(a) || b.gpus - a.gpus);
}
