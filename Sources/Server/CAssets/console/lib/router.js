// @ts-check
// Routes are in the URL's fragment, so the console works under any path prefix.

import { redraw } from "./view.js";

/** @typedef {Record<string, string | number | boolean | null | undefined>} Params */

/** The current route. `path` is the encoded form of `segments`. */
export const route = { path: "", segments: /** @type {string[]} */ ([]), query: new URLSearchParams() };

let routedHash = "";

function decode(segment) {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment;
  }
}

function readLocation() {
  routedHash = location.hash;
  const [path, ...query] = location.hash.replace(/^#\/?/, "").split("?");
  Object.assign(route, { path, segments: path.split("/").map(decode), query: new URLSearchParams(query.join("?")) });
  redraw();
}

addEventListener("hashchange", readLocation);
readLocation();

/**
 * Appends the parameters that are not null, false or empty.
 * @param {string} url
 * @param {Params} params
 * @returns {string}
 */
export function withQuery(url, params) {
  const pairs = Object.entries(params)
    .filter(([, value]) => (value ?? "") !== "" && value !== false)
    .map(([name, value]) => `${encodeURIComponent(name)}=${encodeURIComponent(String(value))}`);
  return pairs.length ? `${url}${url.includes("?") ? "&" : "?"}${pairs.join("&")}` : url;
}

/**
 * @param {(string | number)[]} segments
 * @param {Params} [params]
 * @returns {string}
 */
export function href(segments, params = {}) {
  return withQuery(`#/${segments.map(encodeURIComponent).join("/")}`, params);
}

/**
 * @param {string} name
 * @returns {string} The query parameter, or the empty string.
 */
export function param(name) {
  return route.query.get(name) ?? "";
}

/**
 * @param {string} target A result of `href`.
 * @param {{replace?: boolean}} options
 */
export function navigate(target, { replace = false } = {}) {
  history[replace ? "replaceState" : "pushState"](null, "", target);
  readLocation();
}

/**
 * Changes some query parameters of the current route.
 * @param {Params} changes
 * @param {{replace?: boolean}} options
 */
export function setParams(changes, { replace = true } = {}) {
  // A timer or a dialog's close event can come between a navigation and its hashchange event.
  if (location.hash !== routedHash) return;
  navigate(href(route.segments, { ...Object.fromEntries(route.query), ...changes }), { replace });
}
