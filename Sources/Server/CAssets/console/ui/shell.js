// @ts-check
// The navigation and the frame around every page.

import { getToken } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { words } from "../lib/format.js";
import { isRestricted, logOut, session } from "../lib/session.js";
import { change } from "../lib/view.js";
import { toastRegion } from "./dialog.js";
import { icon } from "./icons.js";
import { RESTRICTED_HINT, button, name, notice } from "./widgets.js";

/**
 * @typedef {import("../lib/dom.js").Content} Content
 * @typedef {import("../lib/dom.js").VNode} VNode
 * @typedef {{id: string, label: string, heading?: string, isMetrics?: boolean}} Section
 */

export const STATUS_TONES = { healthy: "good", degraded: "warning", unavailable: "danger" };

const restrictedNotice = { isDismissed: false };

/**
 * @param {any} cluster
 * @returns {boolean} Whether some partitions have no leader while others work.
 */
export function isPartlyUnavailable({ quorum, leaderlessPartitions, partitions }) {
  return quorum !== null && leaderlessPartitions > 0 && leaderlessPartitions < partitions;
}

/** @returns {VNode} */
export function brand() {
  return h("a.brand", { href: "#/" }, h("img", { src: "assets/logo.svg", alt: "", width: 28, height: 28 }), h("span.label", null, "Needletail"));
}

/** @returns {VNode} */
export function themeButton() {
  const isDark = document.documentElement.dataset.theme === "dark";
  const toggle = () => dispatchEvent(new Event("themetoggle"));
  return button(isDark ? "Use the light theme" : "Use the dark theme", toggle, { icon: isDark ? "sun" : "moon", iconOnly: true, kind: "quiet" });
}

function healthIndicator({ data, error }) {
  let [tone, label] = ["neutral", "Checking…"];
  if (error?.status === 403) label = "Health hidden";
  else if (error) [tone, label] = ["danger", error.status ? "Health unknown" : "No connection"];
  else if (data) [tone, label] = [STATUS_TONES[data.status], isPartlyUnavailable(data) ? "Partly unavailable" : words(data.status)];
  return h("a.health", { href: "#/", class: tone, title: `Cluster health: ${label}` },
    icon(tone === "neutral" ? "info" : tone),
    h("span.label", { role: "status" }, label));
}

function navigationLink(section, current) {
  const props = section.isMetrics || !isRestricted()
    ? { href: `#/${section.id}`, title: section.label, "aria-current": section === current ? "page" : null }
    : { role: "link", "aria-disabled": true, title: RESTRICTED_HINT };
  return [
    section.heading && h("p.nav-heading", null, h("span.label", null, section.heading)),
    h("a", props, icon(section.id), h("span.label", null, section.label)),
  ];
}

function account() {
  const { principal, methods } = session.info;
  const quiet = { iconOnly: true, kind: "quiet" };
  if (getToken()) {
    return h("div.account", null, h("span.label.grow", null, name(principal)), button("Log out", logOut, { ...quiet, icon: "exit" }));
  }
  if (!methods.includes("password") && !methods.includes("token")) {
    return methods.length > 0 && principal && h("div.account", null, h("span.label", null, name(principal)));
  }
  return h("div.account", null,
    h("span.label.grow", null, principal ? name(principal) : "Not logged in"),
    button("Log in", () => change(session, { showsLogin: true }), { ...quiet, icon: "users" }));
}

function restriction() {
  if (!isRestricted() || restrictedNotice.isDismissed) return null;
  const dismiss = () => change(restrictedNotice, { isDismissed: true });
  return notice("info", [
    h("strong", null, "This listener is restricted. "),
    "It cannot authenticate you, so it shows only what /metrics shows: no records, configuration or actions. ",
    "To use them, set up authentication, or set ", h("code", null, "http.api.allow.anonymous=true"), ".",
  ], button("Dismiss", dismiss, { icon: "close", iconOnly: true, kind: "quiet small" }));
}

function lostQuorum({ data, error }) {
  return !error && data?.quorum === null
    && notice("warning", "The metadata quorum has no leader. Partition leaders, ISRs and their counts are the last known state, and may be wrong.");
}

/**
 * @param {Section[]} sections
 * @param {Section | undefined} current
 * @param {import("../lib/resource.js").Resource} cluster
 * @param {VNode} page
 * @returns {VNode}
 */
export function shell(sections, current, cluster, page) {
  return h("div.shell", { key: "shell" },
    h("button.button.skip", { type: "button", onclick: () => document.querySelector("main")?.focus() }, "Skip to content"),
    h("aside.sidebar", null,
      brand(),
      healthIndicator(cluster),
      h("nav", { "aria-label": "Main" }, sections.map((section) => navigationLink(section, current))),
      h("div.account", null, h("span.label.muted", null, `Times in ${Intl.DateTimeFormat().resolvedOptions().timeZone}`)),
      account(),
      h("div.account", null,
        h("span.label.grow.muted", null, `Broker ${session.info.nodeId} · ${session.info.version}`),
        themeButton())),
    h("main.stack", { tabindex: -1 }, restriction(), lostQuorum(cluster), page),
    toastRegion());
}
