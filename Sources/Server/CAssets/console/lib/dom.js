// @ts-check
// Describes elements, and updates the document to match in place, which preserves focus, selection and scrolling.
// Strings only ever become text nodes.

import { escapeCharacter, splitHidden, visible } from "./text.js";

/**
 * @typedef {{tag: string, props: Record<string, any>, children: Map<string, VNode | string>}} VNode
 * @typedef {VNode | string | number | boolean | null | undefined | any[]} Content
 */

const SVG_TAGS = new Set(["svg", "path"]);
const TEXT_ATTRIBUTES = new Set(["title", "aria-label", "placeholder"]);
const PROPERTIES = new Set(["value", "checked"]);
const MAX_MARKED_CHARACTERS = 200;

/** @type {WeakMap<Node, {node: VNode | string, children: Map<string, any>}>} */
const rendered = new WeakMap();
/** @type {(() => void)[]} */
let pendingRefs = [];

/**
 * Describes an element. Props are attributes, except for `key` (identity among siblings), `on…` (handlers),
 * `ref` (called with the element after each update), `vars` (CSS variables), `value` and `checked`.
 * @param {string} selector A tag with optional classes, such as "td.number".
 * @param {Record<string, any> | null} [props]
 * @param {...Content} content
 * @returns {VNode}
 */
export function h(selector, props, ...content) {
  const [tag, ...classes] = selector.split(".");
  if (props?.class) classes.push(props.class);
  const children = new Map();
  collect(children, content, "", tag);
  return { tag, props: classes.length ? { ...props, class: classes.join(" ") } : props ?? {}, children };
}

// A child without a key is identified by its position, so an omitted child does not shift its siblings.
function collect(children, content, prefix, tag) {
  content.forEach((child, index) => {
    const position = `${prefix}${index}`;
    if (child === null || child === undefined || typeof child === "boolean") return;
    if (Array.isArray(child)) return collect(children, child, `${position}.`, tag);
    if (typeof child !== "object") return collectText(children, String(child), position, tag);
    const key = child.props.key === undefined ? position : `${prefix}#${child.props.key}`;
    children.set(children.has(key) ? position : key, child);
  });
}

function collectText(children, text, position, tag) {
  const parts = splitHidden(text, tag === "pre");
  if (parts.length === 1) {
    children.set(position, text);
  } else if (tag === "option" || parts.length > 2 * MAX_MARKED_CHARACTERS) {
    children.set(position, visible(text, tag === "pre"));
  } else {
    parts.forEach((part, index) => {
      children.set(`${position}.${index}`, index % 2 ? h("span.escape", null, escapeCharacter(part)) : part);
    });
  }
}

/**
 * Updates the children of `root`.
 * @param {Element} root
 * @param {Content} content
 */
export function render(root, content) {
  const focused = document.activeElement;
  update(root, h(root.localName, null, content));
  // Moving an element, as when rows are reordered, takes its focus.
  if (focused instanceof HTMLElement && focused.isConnected && focused !== document.activeElement) {
    focused.focus({ preventScroll: true });
  }
  const refs = pendingRefs;
  pendingRefs = [];
  for (const ref of refs) ref();
}

function create(node) {
  if (typeof node === "string") return document.createTextNode("");
  if (SVG_TAGS.has(node.tag)) return document.createElementNS("http://www.w3.org/2000/svg", node.tag);
  return document.createElement(node.tag);
}

function update(element, node) {
  const before = rendered.get(element);
  if (before?.node === node) return;
  if (typeof node === "string") {
    element.data = node;
    rendered.set(element, { node, children: new Map() });
    return;
  }
  const children = updateChildren(element, before?.children ?? new Map(), node.children);
  const oldProps = typeof before?.node === "object" ? before.node.props : {};
  for (const name of Object.keys({ ...oldProps, ...node.props })) {
    if (oldProps[name] !== node.props[name]) setProp(element, name, node.props[name]);
  }
  if (node.props.ref) pendingRefs.push(() => node.props.ref(element));
  rendered.set(element, { node, children });
}

function updateChildren(parent, elements, nodes) {
  for (const [key, element] of elements) {
    if (nodes.has(key) && nodes.get(key).tag === element.localName) continue;
    element.remove();
    elements.delete(key);
  }
  let next = parent.firstChild;
  for (const [key, node] of nodes) {
    const element = elements.get(key) ?? create(node);
    elements.set(key, element);
    update(element, node);
    if (element === next) next = next.nextSibling;
    else parent.insertBefore(element, next);
  }
  return elements;
}

function setProp(element, name, value) {
  if (name === "key" || name === "ref") return;
  if (name === "vars") {
    for (const [variable, text] of Object.entries(value ?? {})) element.style.setProperty(`--${variable}`, text);
  } else if (name.startsWith("on")) {
    element[name] = value ?? null;
  } else if (PROPERTIES.has(name)) {
    const wanted = value ?? "";
    if (element[name] !== wanted || element.localName === "option") element[name] = wanted;
  } else if (value === null || value === undefined || (value === false && !name.startsWith("aria-"))) {
    element.removeAttribute(name);
  } else if (value === true && !name.startsWith("aria-")) {
    element.setAttribute(name, "");
  } else {
    element.setAttribute(name, TEXT_ATTRIBUTES.has(name) ? visible(String(value)) : value);
  }
}
