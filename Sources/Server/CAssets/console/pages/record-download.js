// @ts-check
// Saves all results of a search, in the form of `needletail consume --format json`.

import { request, topicUrl } from "../lib/api.js";
import { plural } from "../lib/format.js";
import { withQuery } from "../lib/router.js";
import { change, keep } from "../lib/view.js";
import { toast } from "../ui/dialog.js";
import { download } from "../ui/download.js";
import { button } from "../ui/widgets.js";

const PAGE_SIZE = 1000;
// The browser holds the whole file in memory.
const MAX_CHARACTERS = 256 << 20;
const FIELDS = ["topic", "partition", "offset", "timestamp", "timestampType", "key", "keyBase64", "value", "valueBase64", "headers"];

/** Throws instead of returning an incomplete result. Returns null if it was cancelled. */
async function readAll(topic, params, state) {
  const lines = [];
  let [cursor, size] = [null, 0];
  do {
    const query = { ...params, maxFieldBytes: null, limit: PAGE_SIZE, cursor };
    const page = await request("GET", withQuery(topicUrl(topic, "/records"), query));
    if (state.isCancelled) return null;
    if (page.unavailablePartitions.length > 0) throw new Error("A partition has no leader. Try again later.");
    for (const record of page.items) {
      lines.push(`${JSON.stringify(Object.fromEntries(FIELDS.map((name) => [name, record[name]])))}\n`);
      size += lines[lines.length - 1].length;
      if (record.truncated || size > MAX_CHARACTERS) throw new Error("The results are too large. Use 'needletail consume'.");
    }
    change(state, { count: lines.length });
    cursor = page.next;
  } while (cursor !== null);
  // Loading the file again must keep each key's order.
  return params.order === "newest" ? lines.reverse() : lines;
}

/**
 * @param {string} topic
 * @param {Record<string, any>} params Of the search.
 * @returns {import("../lib/dom.js").Content}
 */
export function downloadButton(topic, params) {
  const state = keep(`record-download:${topic}`, () => ({ isRunning: false, count: 0, isCancelled: false }));
  const start = async () => {
    change(state, { isRunning: true, count: 0, isCancelled: false });
    try {
      const lines = await readAll(topic, params, state);
      if (lines) download(lines, `${topic}.jsonl`);
    } catch (error) {
      toast(`Nothing was saved. ${error.message}`, "danger");
    }
    change(state, { isRunning: false });
  };
  return !state.isRunning
    ? button("Download results", start, { icon: "download" })
    : button(`Cancel at ${plural(state.count, "record")}`, () => change(state, { isCancelled: true }), { icon: "close" });
}
