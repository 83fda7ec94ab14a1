// @ts-check
// The render loop. A page is a function of the URL and of the state that it keeps with `keep`.

import { render } from "./dom.js";

/** @type {Map<string, any>} */
const kept = new Map();
/** @type {Set<string>} */
const used = new Set();
let draw = () => {};
let isScheduled = false;

/**
 * @param {Element} root
 * @param {() => import("./dom.js").Content} view
 */
export function mount(root, view) {
  draw = () => {
    used.clear();
    const content = view();
    for (const [key, state] of kept) {
      if (used.has(key)) continue;
      kept.delete(key);
      state.stop?.();
    }
    render(root, content);
  };
  redraw();
}

/** Renders again once the current task has made all its changes. */
export function redraw() {
  if (isScheduled) return;
  isScheduled = true;
  queueMicrotask(() => {
    isScheduled = false;
    draw();
  });
}

/**
 * State that lives as long as every render uses its key. Its `stop` method, if any, is called at the end.
 * @template {{}} T
 * @param {string} key
 * @param {() => T} create
 * @returns {T}
 */
export function keep(key, create) {
  used.add(key);
  if (!kept.has(key)) kept.set(key, create());
  return kept.get(key);
}

/**
 * Changes kept state, and renders again.
 * @template {{}} T
 * @param {T} state
 * @param {Partial<T>} changes
 */
export function change(state, changes) {
  Object.assign(state, changes);
  redraw();
}
