// @ts-check
// The tabs of a topic, group or broker. Each is a link, with its name as the third segment of the route.

import { h } from "../lib/dom.js";
import { href, route } from "../lib/router.js";
import { isRestricted } from "../lib/session.js";
import { notFoundState, restrictedState } from "./states.js";
import { RESTRICTED_HINT } from "./widgets.js";

/**
 * @typedef {import("../lib/dom.js").Content} Content
 * @typedef {{id: string, label: string, view: () => Content, isMetrics?: boolean}} Tab
 * A restricted listener serves only the tabs with `isMetrics`.
 */

/**
 * @param {Tab[]} items The first available one is the default.
 * @returns {Content}
 */
export function tabs(items) {
  const [section, subject, selected] = route.segments;
  const isAvailable = (tab) => tab.isMetrics || !isRestricted();
  const current = items.find((tab) => (selected ? tab.id === selected : isAvailable(tab)));
  const link = (tab) => isAvailable(tab)
    ? h("a", { href: href([section, subject, tab.id]), "aria-current": tab === current ? "page" : null }, tab.label)
    : h("a", { role: "link", "aria-disabled": true, title: RESTRICTED_HINT }, tab.label);
  return [
    h("nav.tabs", { "aria-label": "Sections" }, items.map(link)),
    current ? h("div.stack", { key: current.id }, isAvailable(current) ? current.view() : restrictedState()) : notFoundState(),
  ];
}
