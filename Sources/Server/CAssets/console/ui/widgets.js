// @ts-check
// The building blocks of pages.

import { h } from "../lib/dom.js";
import { UNKNOWN } from "../lib/format.js";
import { href } from "../lib/router.js";
import { isRestricted } from "../lib/session.js";
import { icon } from "./icons.js";

/**
 * @typedef {import("../lib/dom.js").Content} Content
 * @typedef {import("../lib/dom.js").VNode} VNode
 * @typedef {"good" | "warning" | "danger" | "info" | "neutral"} Tone
 */

export const RESTRICTED_HINT = "Not available: this listener is restricted";

/**
 * A disabled button keeps its focus, so that a keyboard user does not lose the position.
 * @param {string} label
 * @param {(() => void) | null} onclick Null submits the form.
 * @param {{icon?: string, kind?: string, disabled?: boolean, title?: string, iconOnly?: boolean}} options
 * @returns {VNode}
 */
export function button(label, onclick, { icon: name, kind = "", disabled = false, title, iconOnly = false } = {}) {
  const props = {
    type: onclick ? "button" : "submit",
    class: iconOnly ? `${kind} square` : kind,
    title: title ?? (iconOnly ? label : null),
    "aria-label": iconOnly ? label : null,
    "aria-disabled": disabled || null,
    onclick: disabled ? (event) => event.preventDefault() : onclick,
  };
  return h("button.button", props, name && icon(name), !iconOnly && h("span", null, label));
}

/**
 * A button that changes the cluster, which a restricted listener does not allow.
 * @type {typeof button}
 */
export function action(label, onclick, options = {}) {
  return button(label, onclick, isRestricted() ? { ...options, disabled: true, title: RESTRICTED_HINT } : options);
}

/**
 * @param {Content} text
 * @param {Tone} [tone]
 * @returns {VNode}
 */
export function badge(text, tone = "neutral") {
  return h("span.badge", { class: tone }, text);
}

/**
 * @param {Content} text
 * @returns {VNode}
 */
export function muted(text) {
  return h("span.muted", null, text);
}

/**
 * A name that a client chose, isolated from the direction of the text around it.
 * @param {string | null} text
 * @returns {VNode}
 */
export function name(text) {
  if (text === null) return muted(UNKNOWN);
  return text === "" ? h("i.muted", null, "(empty)") : h("bdi.name", null, text);
}

/**
 * @param {string} topic
 * @returns {VNode}
 */
export function topicLink(topic) {
  return h("a", { href: href(["topics", topic]) }, name(topic));
}

/**
 * @param {{title: Content, parent?: [string, string], badges?: Content, subtitle?: Content, actions?: Content}} parts
 * `parent` is the label and the link of the list that the page belongs to.
 * @returns {VNode}
 */
export function pageHeader({ title, parent, badges, subtitle, actions }) {
  return h("header.page-header", null,
    h("div.page-title", null,
      parent && h("a.parent", { href: parent[1] }, icon("left"), parent[0]),
      h("div.row", null, h("h1", null, title), badges),
      subtitle && h("p.muted", null, subtitle)),
    actions && h("div.row", null, actions));
}

/**
 * @param {string} title
 * @param {Content} aside
 * @param {...Content} content
 * @returns {VNode}
 */
export function card(title, aside, ...content) {
  return h("section.card", { "aria-label": title },
    h("header.card-header", null, h("h2", null, title), aside),
    content);
}

/**
 * @param {{label: string, value: Content, note?: Content, tone?: Tone | false}[]} items
 * @returns {VNode}
 */
export function stats(items) {
  return h("dl.stats.card", null, items.map(({ label, value, note, tone }) =>
    h("div", null, h("dt", null, label), h("dd", { class: tone }, value), note && h("dd.note", null, note))));
}

/**
 * @param {[string, Content][]} pairs
 * @returns {VNode}
 */
export function facts(pairs) {
  return h("dl.facts", null, pairs.map(([label, value]) => h("div", null, h("dt", null, label), h("dd", null, value))));
}

/**
 * @param {number} fraction
 * @param {string} label
 * @param {Tone} [tone]
 * @returns {VNode}
 */
export function meter(fraction, label, tone = "info") {
  const percent = Math.round(100 * Math.min(Math.max(fraction, 0), 1));
  const props = { class: tone, role: "meter", "aria-label": label, "aria-valuenow": percent };
  return h("span.meter", { ...props, vars: { fill: `${percent}%` } });
}

/**
 * @param {Exclude<Tone, "neutral">} tone
 * @param {Content} content
 * @param {Content} [aside]
 * @returns {VNode}
 */
export function notice(tone, content, aside) {
  const role = tone === "danger" ? "alert" : "status";
  return h("div.notice", { class: tone, role }, icon(tone), h("div", null, content), aside);
}

/**
 * @param {string} label
 * @param {[string, string][]} choices Each value and its label.
 * @param {string} selected
 * @param {(value: string) => void} select
 * @returns {VNode}
 */
export function segmented(label, choices, selected, select) {
  return h("div.segmented", { role: "group", "aria-label": label }, choices.map(([value, text]) =>
    h("button", { type: "button", "aria-pressed": value === selected, onclick: () => select(value) }, text)));
}
