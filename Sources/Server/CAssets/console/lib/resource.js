// @ts-check
// Data that is loaded, and polled for as long as a page shows it.

import { noResponse, request } from "./api.js";
import { withQuery } from "./router.js";
import { keep, redraw } from "./view.js";

const DEFAULT_INTERVAL_MS = 3000;
// Every denial is a line in the broker's audit log.
const FORBIDDEN_INTERVAL_MS = 60_000;

/** @type {Set<Resource>} */
const active = new Set();

document.addEventListener("visibilitychange", () => {
  for (const resource of active) resource.resume();
});

/** One request at a time. The next starts `intervalMs` after the response, unless the tab is hidden. */
export class Resource {
  /** @type {any} The latest response. It remains after an error that may be temporary. */
  data = null;
  /** @type {import("./api.js").ApiError | null} */
  error = null;
  /** When `data` arrived. */
  updatedAt = 0;
  /** Whether `data` is missing, or belongs to an earlier query. */
  isLoading = true;
  /** 0 loads once. */
  intervalMs = DEFAULT_INTERVAL_MS;
  /** If not 0, a request that takes longer sets `error` while it continues. */
  overdueMs = 0;
  /** Identifies the parameters of the latest load. */
  query = "";

  #load;
  /** @type {AbortController | null} */
  #inFlight = null;
  #timer = 0;
  #isDue = false;

  /** @param {(signal: AbortSignal, resource: Resource) => Promise<any>} load */
  constructor(load) {
    this.#load = load;
    active.add(this);
  }

  /** Cancels any request in flight, and loads now. */
  async reload() {
    this.#cancel();
    const controller = (this.#inFlight = new AbortController());
    if (this.overdueMs) this.#timer = setTimeout(() => this.#fail(noResponse()), this.overdueMs);
    try {
      const data = await this.#load(controller.signal, this);
      if (controller.signal.aborted) return;
      Object.assign(this, { data, error: null, isLoading: false, updatedAt: Date.now() });
      redraw();
    } catch (error) {
      if (controller.signal.aborted) return;
      this.#fail(error);
    }
    this.#inFlight = null;
    clearTimeout(this.#timer);
    if (!this.intervalMs) return;
    this.#timer = setTimeout(() => {
      this.#isDue = true;
      this.resume();
    }, this.error?.status === 403 ? FORBIDDEN_INTERVAL_MS : this.intervalMs);
  }

  /** Starts a poll that became due while the tab was hidden. */
  resume() {
    if (this.#isDue && !document.hidden) this.reload();
  }

  stop() {
    this.#cancel();
    active.delete(this);
  }

  #cancel() {
    this.#inFlight?.abort();
    clearTimeout(this.#timer);
    this.#isDue = false;
  }

  #fail(error) {
    if (this.isLoading || error.status === 403 || error.status === 404) this.data = null;
    this.error = error;
    this.isLoading = false;
    redraw();
  }
}

/**
 * The resource at `url`. When only `params` change, the old data stays until the new data arrives.
 * @param {string} url
 * @param {{params?: import("./router.js").Params, intervalMs?: number, overdueMs?: number, owner?: string,
 *   firstParams?: import("./router.js").Params, map?: (response: any, previous: any) => any}} options
 *   `owner` separates two uses of one URL in a view. `firstParams` are added until there is data.
 * @returns {Resource}
 */
export function load(url, { params = {}, intervalMs = DEFAULT_INTERVAL_MS, overdueMs = 0, owner = "", firstParams = {}, map } = {}) {
  const resource = keep(`resource:${owner}:${url}`, () => new Resource(async (signal, self) => {
    const response = await request("GET", withQuery(self.query, self.data ? {} : firstParams), { signal });
    return map ? map(response, self.data) : response;
  }));
  const query = withQuery(url, params);
  const isNewQuery = query !== resource.query;
  const isFaster = intervalMs < resource.intervalMs;
  Object.assign(resource, { query, intervalMs, overdueMs });
  if (isNewQuery) Object.assign(resource, { isLoading: true, error: null });
  if (isNewQuery || isFaster) resource.reload();
  return resource;
}

/** Loads everything on the page again, after a change. */
export function reloadAll() {
  for (const resource of active) resource.reload();
}
