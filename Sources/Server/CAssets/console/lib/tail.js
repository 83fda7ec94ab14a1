// @ts-check
// Follows a topic by server-sent events. EventSource cannot send a bearer token, so this reads a fetch stream.

import { ApiError, noResponse, send } from "./api.js";
import { parseExactly } from "./json.js";
import { redraw } from "./view.js";

export const MAX_TAIL_RECORDS = 100;
const RECONNECT_MS = 1000;
const REDRAW_MS = 200;

/** While it is paused or the tab is hidden, the stream is closed. It then resumes after the last event. */
export class Tail {
  /** @type {any[]} Newest first. */
  records = [];
  received = 0;
  skipped = 0;
  /** @type {number[]} */
  unavailablePartitions = [];
  isOpen = false;
  isPaused = false;
  /** @type {ApiError | null} */
  error = null;

  #url;
  #lastEventId = "";
  /** @type {AbortController | null} */
  #stream = null;
  #reconnectTimer = 0;
  #isRedrawPending = false;
  #restart = () => {
    this.#disconnect();
    if (!this.isPaused && !document.hidden) this.#connect();
    redraw();
  };

  /** @param {string} url */
  constructor(url) {
    this.#url = url;
    document.addEventListener("visibilitychange", this.#restart);
    this.#restart();
  }

  /** @param {boolean} isPaused */
  setPaused(isPaused) {
    this.isPaused = isPaused;
    this.#restart();
  }

  stop() {
    document.removeEventListener("visibilitychange", this.#restart);
    this.#disconnect();
  }

  #disconnect() {
    this.#stream?.abort();
    clearTimeout(this.#reconnectTimer);
    this.isOpen = false;
  }

  async #connect() {
    const { signal } = (this.#stream = new AbortController());
    /** @type {Record<string, string>} */
    const headers = this.#lastEventId ? { "Last-Event-ID": this.#lastEventId } : {};
    let failure = null;
    try {
      await this.#read(await send("GET", this.#url, { signal, headers }));
    } catch (error) {
      failure = error instanceof ApiError ? error : noResponse();
    }
    if (signal.aborted) return;
    this.#disconnect();
    this.error = failure;
    // The position may be what was rejected.
    if (failure?.status === 400) this.#lastEventId = "";
    // A rejected request would be rejected again, so the user decides when to repeat it.
    if (failure && failure.status >= 400 && failure.status < 500 && failure.status !== 429) this.isPaused = true;
    else this.#reconnectTimer = setTimeout(this.#restart, RECONNECT_MS);
    redraw();
  }

  async #read(response) {
    const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
    let unfinished = "";
    for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
      const events = (unfinished + chunk.value).split("\n\n");
      unfinished = events.pop() ?? "";
      for (const event of events) this.#handle(event);
      this.#redrawSoon();
    }
  }

  #redrawSoon() {
    if (this.#isRedrawPending) return;
    this.#isRedrawPending = true;
    setTimeout(() => {
      this.#isRedrawPending = false;
      redraw();
    }, REDRAW_MS);
  }

  #handle(event) {
    const fields = new Map();
    for (const line of event.split("\n")) {
      const colon = line.indexOf(":");
      if (colon > 0) fields.set(line.slice(0, colon), line.slice(colon + 1).trim());
    }
    this.#lastEventId = fields.get("id") ?? this.#lastEventId;
    const name = fields.get("event");
    if (name === "open") {
      this.isOpen = true;
      this.error = null;
      this.unavailablePartitions = [];
    } else if (name === "unavailable") {
      this.unavailablePartitions = JSON.parse(fields.get("data")).partitions;
    } else if (name === "skipped") {
      this.skipped += JSON.parse(fields.get("data")).records;
    } else if (name === "error") {
      const { code, message } = JSON.parse(fields.get("data")).error;
      // After any other error, reconnecting either succeeds or gets a response with the right status.
      throw new ApiError(code === "UNREADABLE_BATCH" ? 422 : 503, code, message);
    } else if (name === undefined && fields.has("data")) {
      this.received += 1;
      if (this.records.unshift(parseExactly(fields.get("data"))) > MAX_TAIL_RECORDS) this.records.pop();
    }
  }
}
