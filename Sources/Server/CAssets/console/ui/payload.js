// @ts-check
// Shows a key, a value or a znode's data as JSON, text or hex.

import { hexDump, toBytes, toHex, toText } from "../lib/bytes.js";
import { h } from "../lib/dom.js";
import { bytes } from "../lib/format.js";
import { indentedTokens, isJson } from "../lib/json.js";
import { change, keep } from "../lib/view.js";
import { toast } from "./dialog.js";
import { download } from "./download.js";
import { button, muted, segmented } from "./widgets.js";

/**
 * @typedef {import("../lib/bytes.js").Field} Field
 * @typedef {import("../lib/dom.js").VNode} VNode
 */

// Laying out megabytes of text would block the page, so a large value is shown in steps.
const FIRST_LIMIT = 32 * 1024;
const MAX_LIMIT = 1024 * 1024;
const MAX_COLOURED_TOKENS = 5000;
const PREVIEW_CHARACTERS = 200;
const PREVIEW_BYTES = 48;

/**
 * @param {Field} field
 * @returns {VNode} The start of the field, for one line of a table.
 */
export function preview({ text, base64, decoded, isInteger }) {
  if (isInteger) return h("span.mono", null, h("span.escape", null, "int"), " ", decoded);
  if (decoded) return preview({ text: decoded, base64: null });
  if (base64 !== null) {
    const start = toBytes({ text, base64: base64.slice(0, (PREVIEW_BYTES / 3) * 4) });
    return h("span.mono", null, h("span.escape", null, "hex"), " ", toHex(start));
  }
  if (!text) return h("i.muted", null, text === null ? "null" : "(empty)");
  return h("bdi.mono", { dir: "ltr" }, text.slice(0, PREVIEW_CHARACTERS).replace(/\s*[\r\n]\s*/g, " "));
}

function colouredJson(text) {
  const coloured = [];
  let rest = "";
  for (const token of indentedTokens(text)) {
    if (coloured.length >= MAX_COLOURED_TOKENS) rest += token.text;
    else coloured.push(token.kind === "plain" ? token.text : h("bdi", { class: `json-${token.kind}`, dir: "ltr" }, token.text));
  }
  return [coloured, rest];
}

function formatted(field, mode, limit) {
  if (mode === "hex") {
    const all = toBytes(field);
    return { content: hexDump(all.subarray(0, limit)), isPartial: all.length > limit };
  }
  const text = (mode === "json" && field.decoded) || toText(field);
  const shown = text.slice(0, limit);
  return { content: mode === "json" ? colouredJson(shown) : shown, isPartial: text.length > limit };
}

function copy(field, mode) {
  const text = (mode === "json" && field.decoded) || field.text;
  navigator.clipboard.writeText(text ?? field.base64).then(
    () => toast(text === null ? "Copied as Base64." : "Copied."),
    () => toast("The browser denied access to the clipboard. Select the text, or download it.", "danger"),
  );
}

/**
 * @param {string} id Identifies the viewer on the page, and names its download.
 * @param {string} label
 * @param {Field} field
 * @param {number | null} size
 * @returns {VNode}
 */
export function payload(id, label, field, size) {
  const title = h("h3", null, label);
  if (!field.text && !field.decoded && field.base64 === null) {
    return h("section.payload", { "aria-label": label }, h("div.row", null, title, preview(field)));
  }
  const state = keep(`payload:${id}`, () => /** @type {any} */ ({ choice: "", limit: FIRST_LIMIT }));
  if (state.text !== field.text || state.base64 !== field.base64 || state.decoded !== field.decoded) {
    Object.assign(state, field, { isJson: field.text !== null && isJson(field.text), block: null });
  }
  /** @type {[string, string][]} */
  const modes = [["text", "Text"], ["hex", "Hex"]];
  if (state.isJson || field.decoded) modes.unshift(["json", field.isInteger ? "Integer" : "JSON"]);
  const mode = modes.find(([value]) => value === state.choice)?.[0] ?? (field.text === null && !field.decoded ? "hex" : modes[0][0]);
  if (!state.block) {
    const { content, isPartial } = formatted(field, mode, state.limit);
    Object.assign(state, { isPartial, block: h("pre", { class: mode, tabindex: 0 }, content) });
  }

  const tool = { iconOnly: true, kind: "quiet small" };
  return h("section.payload", { "aria-label": label },
    h("div.row", null,
      title,
      h("span.muted.grow", null, bytes(size)),
      segmented(`${label} format`, modes, mode, (choice) => change(state, { choice, block: null })),
      navigator.clipboard && button(`Copy ${label.toLowerCase()}`, () => copy(field, mode), { ...tool, icon: "copy" }),
      button(`Download ${label.toLowerCase()}`, () => download([toBytes(field)], `${id}.bin`), { ...tool, icon: "download" })),
    state.block,
    state.isPartial && h("div.row", null,
      muted("Only the start is shown. The download has all of it."),
      state.limit < MAX_LIMIT && button("Show more", () => change(state, { limit: Math.min(4 * state.limit, MAX_LIMIT), block: null }), { kind: "small" })));
}
