// Describes the page as a tree of values, and changes the document only where the tree has changed.
// Elements that stay keep their focus, selection and scroll position.
//
// All text passes through here. It becomes text nodes and attribute values, and is never parsed as markup.

import { visible } from "./text.js";

/**
 * Attributes and `on…` handlers. A few names are special: `key` identifies an item of a list, `style` is an object of
 * CSS properties, `after` is called with the element once the document is updated, and `opaque` leaves the element's
 * children to that function.
 * @typedef {Record<string, any>} Props
 */
/** @typedef {View | string | number | false | null | undefined | Children} Child */
/** @typedef {Child[]} Children */

const SVG_TAGS = new Set(["svg", "path"]);

/** The description of an element. Rendering the same object again is skipped. */
export class View {
  /**
   * @param {string} selector
   * @param {Props} props
   * @param {Children} children
   */
  constructor(selector, props, children) {
    this.selector = selector;
    this.props = props;
    this.children = children;
  }
}

/**
 * Describes an element, as in `h("a.button", { href }, "Open")`.
 * @param {string} selector A tag, and classes after dots.
 * @param {Props | Child} [first] The props, or else the first child.
 * @param {Children} children
 */
export function h(selector, first, ...children) {
  const classes = selector.split(".").slice(1);
  const hasProps = first instanceof Object && first.constructor === Object;
  const props = hasProps ? { .../** @type {Props} */ (first) } : {};
  props.class = [...classes, props.class].filter(Boolean).join(" ") || null;
  return new View(selector, props, hasProps ? children : [/** @type {Child} */ (first), ...children]);
}

/** @type {WeakMap<Node, { key: string, view: View | string }>} */
const shown = new WeakMap();

/**
 * Makes an element's children match their description.
 * @param {Element} parent
 * @param {Children} children
 */
export function render(parent, children) {
  /** @type {(() => void)[]} */
  const afterwards = [];
  updateChildren(parent, children, afterwards);
  for (const action of afterwards) action();
}

/**
 * Whether the user has the focus or a selection in an element.
 * @param {Element | null} element
 */
export function isInUse(element) {
  return element !== null && (element.contains(document.activeElement) || hasSelection(element));
}

/** @param {Node} node */
export function hasSelection(node) {
  const selection = getSelection();
  return selection !== null && !selection.isCollapsed && node.contains(selection.anchorNode);
}

/**
 * Gives each child a key. Absent children keep their position, so their siblings keep their elements.
 * @param {Children} children
 * @param {string} path
 * @param {Map<string, View | string>} keyed
 */
function flatten(children, path, keyed) {
  children.forEach((child, index) => {
    if (Array.isArray(child)) flatten(child, `${path}${index}.`, keyed);
    else if (child instanceof View) {
      const key = `${path}${child.selector}:${child.props.key ?? `#${index}`}`;
      keyed.set(keyed.has(key) ? `${key}#${index}` : key, child);
    } else if (child || child === 0) keyed.set(`${path}${index}`, String(child));
  });
  return keyed;
}

/**
 * @param {Element} parent
 * @param {Children} children
 * @param {(() => void)[]} afterwards
 */
function updateChildren(parent, children, afterwards) {
  const wanted = flatten(children, "", new Map());
  /** @type {Map<string, Node>} */
  const kept = new Map();
  for (let node = parent.firstChild, next; node; node = next) {
    next = node.nextSibling;
    const key = shown.get(node)?.key;
    if (key !== undefined && wanted.has(key)) kept.set(key, node);
    else node.remove();
  }
  let position = parent.firstChild;
  for (const [key, view] of wanted) {
    const node = kept.get(key) ?? create(view);
    const before = shown.get(node)?.view;
    if (before !== view) {
      if (view instanceof View) update(/** @type {HTMLElement} */ (node), before, view, afterwards);
      else node.textContent = visible(view);
      shown.set(node, { key, view });
    }
    // Moving an element would drop its focus and selection, so its siblings move around it.
    const stays = node === position || (kept.has(key) && (node.contains(document.activeElement) || hasSelection(node)));
    if (stays) position = node.nextSibling;
    else parent.insertBefore(node, position);
  }
}

/** @param {View | string} view */
function create(view) {
  if (!(view instanceof View)) return document.createTextNode("");
  const [tag] = view.selector.split(".");
  return SVG_TAGS.has(tag) ? document.createElementNS("http://www.w3.org/2000/svg", tag) : document.createElement(tag);
}

/**
 * @param {HTMLElement} element
 * @param {View | string | undefined} before
 * @param {View} view
 * @param {(() => void)[]} afterwards
 */
function update(element, before, { props, children }, afterwards) {
  const old = before instanceof View ? before.props : {};
  for (const name in old) if (!(name in props)) setProp(element, name, null);
  for (const name in props) if (props[name] !== old[name]) setProp(element, name, props[name]);
  if (!props.opaque) updateChildren(element, children, afterwards);
  if (props.after) afterwards.push(() => props.after(element));
}

/**
 * @param {HTMLElement} element
 * @param {string} name
 * @param {any} value
 */
function setProp(element, name, value) {
  if (name === "key" || name === "after" || name === "opaque") return;
  if (name.startsWith("on")) Reflect.set(element, name, value);
  else if (name === "style") for (const property in value) element.style.setProperty(property, value[property]);
  else if (name === "value" && element instanceof HTMLInputElement) {
    if (element.value !== value) element.value = value ?? "";
  } else if (value === null || value === undefined || value === false) element.removeAttribute(name);
  else element.setAttribute(name, value === true ? "" : visible(String(value)));
}
