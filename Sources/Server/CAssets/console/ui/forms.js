// @ts-check
// Form controls. Each is bound to one property of an object that the form keeps.

import { h } from "../lib/dom.js";
import { dateTime } from "../lib/format.js";
import { change, redraw } from "../lib/view.js";
import { button } from "./widgets.js";

/**
 * @typedef {import("../lib/dom.js").Content} Content
 * @typedef {import("../lib/dom.js").VNode} VNode
 * @typedef {Record<string, any>} Values
 */

export const MAX_INT32 = 2 ** 31 - 1;

// A dialog and the page behind it may use the same label, so each form has its own ids.
/** @type {WeakMap<Values, number>} */
const formNumbers = new WeakMap();
let formCount = 0;

function bound(values, name) {
  if (!formNumbers.has(values)) formNumbers.set(values, ++formCount);
  return { id: `form-${formNumbers.get(values)}-${name}`, value: values[name], oninput: (event) => change(values, { [name]: event.target.value }) };
}

/**
 * @param {string} label
 * @param {VNode} control One of the controls in this file.
 * @param {Content} [hint]
 * @returns {VNode}
 */
export function field(label, control, hint) {
  const { id } = control.props;
  const props = { ...control.props, "aria-describedby": hint ? `${id}-hint` : null };
  return h("div.field", { key: label },
    h("label", { for: id }, label),
    { ...control, props },
    hint && h("p.hint", { id: `${id}-hint` }, hint));
}

/**
 * @param {Values} values
 * @param {string} name
 * @param {Values} [props]
 * @returns {VNode}
 */
export function input(values, name, props) {
  return h("input", { type: "text", autocomplete: "off", spellcheck: "false", ...bound(values, name), ...props });
}

/** @type {typeof input} */
export function integerInput(values, name, props = {}) {
  return input(values, name, { type: "number", min: 0, max: Number.MAX_SAFE_INTEGER, step: 1, ...props });
}

/** @type {typeof input} */
export function timeInput(values, name, props = {}) {
  return input(values, name, { type: "datetime-local", step: 1, required: true, ...props });
}

/** @type {typeof input} */
export function textArea(values, name, props = {}) {
  return h("textarea.mono", { spellcheck: "false", ...bound(values, name), ...props });
}

/**
 * @param {Values} values
 * @param {string} name
 * @param {[string, string][]} choices Each value and its label.
 * @param {Values} [props]
 * @returns {VNode}
 */
export function select(values, name, choices, props) {
  return h("select", { ...bound(values, name), ...props }, choices.map(([value, label]) => h("option", { value, key: value }, label)));
}

/**
 * @param {string} label
 * @param {Values} values
 * @param {string} name
 * @returns {VNode}
 */
export function checkbox(label, values, name) {
  const onchange = (event) => change(values, { [name]: event.target.checked });
  return h("label.check", null, h("input", { type: "checkbox", checked: values[name], onchange }), label);
}

/**
 * @param {number} time Unix time in milliseconds.
 * @returns {string} The value of a `timeInput`.
 */
export function toTimeInput(time) {
  return dateTime(time).replace(" ", "T");
}

/**
 * @param {string} text The value of an `integerInput`.
 * @returns {number | undefined}
 */
export function optionalNumber(text) {
  return text === "" ? undefined : Number(text);
}

/**
 * Edits a list of names and values.
 * @param {string} noun What one pair is, such as "Header".
 * @param {{name: string, value: string}[]} pairs
 * @param {string} example A name.
 * @returns {VNode}
 */
export function pairEditor(noun, pairs, example) {
  const edit = (index, removed, ...added) => () => {
    const fieldset = document.activeElement?.closest("fieldset");
    pairs.splice(index, removed, ...added);
    redraw();
    // After the render, focus the new row, or the button that follows the rows.
    const target = added.length ? ".pair:last-of-type input" : ":scope > button";
    queueMicrotask(() => /** @type {HTMLElement | null | undefined} */ (fieldset?.querySelector(target))?.focus());
  };
  return h("fieldset.field", null,
    h("legend", null, `${noun}s`),
    pairs.map((pair, index) => h("div.pair", null,
      input(pair, "name", { "aria-label": `${noun} ${index + 1} name`, placeholder: example, required: true }),
      input(pair, "value", { "aria-label": `${noun} ${index + 1} value`, placeholder: "Value" }),
      button(`Remove ${noun.toLowerCase()} ${index + 1}`, edit(index, 1), { icon: "close", iconOnly: true, kind: "quiet" }))),
    button(`Add ${noun.toLowerCase()}`, edit(pairs.length, 0, { name: "", value: "" }), { icon: "plus", kind: "small" }));
}

/**
 * A form's submit handler. It runs `submit` once at a time, and records its progress and failure in `status`.
 * @param {{isBusy: boolean, error: Error | null}} status
 * @param {() => Promise<void>} submit
 * @returns {(event: Event) => Promise<void>}
 */
export function submitter(status, submit) {
  return async (event) => {
    event.preventDefault();
    if (status.isBusy) return;
    change(status, { isBusy: true, error: null });
    try {
      await submit();
    } catch (error) {
      status.error = error;
    }
    change(status, { isBusy: false });
  };
}
