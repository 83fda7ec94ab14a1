// @ts-check
// What a view shows in place of its data: loading, empty, failed, forbidden or stale.

import { h } from "../lib/dom.js";
import { clock } from "../lib/format.js";
import { icon } from "./icons.js";
import { button, notice } from "./widgets.js";

/**
 * @typedef {import("../lib/dom.js").Content} Content
 * @typedef {import("../lib/dom.js").VNode} VNode
 * @typedef {import("../lib/resource.js").Resource} Resource
 */

/**
 * @param {string} title
 * @param {Content} [detail]
 * @param {string} [iconName]
 * @param {Content} [remedy]
 * @returns {VNode}
 */
export function emptyState(title, detail, iconName = "empty", remedy) {
  return h("div.state", { key: "state", class: iconName === "danger" && "failed", role: "status" },
    h("span.state-icon", null, icon(iconName)),
    h("strong", null, title),
    detail && h("p", null, detail),
    remedy);
}

/** @returns {VNode} */
export function loadingState() {
  return h("div.state", { key: "loading", role: "status" }, h("p", null, "Loading…"));
}

/** @returns {VNode} */
export function restrictedState() {
  const remedy = "Set up authentication, or set http.api.allow.anonymous=true on the broker.";
  return h("div.card", null, emptyState("Not available on a restricted listener", remedy, "lock"));
}

/**
 * @param {string} [detail]
 * @returns {VNode}
 */
export function notFoundState(detail = "The console has no page at this address.") {
  return h("div.card", null, emptyState("Not found", detail, "search", h("a", { href: "#/" }, "Go to the overview")));
}

/**
 * @param {import("../lib/api.js").ApiError} error
 * @param {() => void} retry
 * @returns {VNode}
 */
export function errorState(error, retry) {
  if (error.status === 403) return emptyState("Permission denied", error.message, "lock");
  if (error.code === "SCHEMA_REGISTRY_OFF") return emptyState("No schema registry", error.message, "schemas");
  if (error.status === 404) return emptyState("Not found", error.message, "search");
  return emptyState("Cannot load the data", error.message, "danger", button("Try again", retry, { icon: "refresh" }));
}

/**
 * @param {Resource} resource
 * @returns {VNode} The loading or error state of a resource without data.
 */
export function placeholder(resource) {
  return resource.error ? errorState(resource.error, () => resource.reload()) : loadingState();
}

/**
 * @param {Resource} resource
 * @returns {Content} A warning, if the latest poll has failed.
 */
export function staleNotice({ data, error, updatedAt }) {
  return data && error && notice("warning", [h("strong", null, `Stale since ${clock(updatedAt)}. `), error.message]);
}

/**
 * Shows the resource's data, or the state that it is in.
 * @param {Resource} resource
 * @param {(data: any) => Content} view
 * @returns {Content}
 */
export function whenLoaded(resource, view) {
  if (!resource.data) return placeholder(resource);
  const props = { key: "data", class: resource.error && "stale", "aria-busy": resource.isLoading };
  return [staleNotice(resource), h("div", props, view(resource.data))];
}
