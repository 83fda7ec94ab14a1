// @ts-check
// The message browser: seek, search and live tail.

import { topicUrl } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { bytes, count, plural, ranges } from "../lib/format.js";
import { load } from "../lib/resource.js";
import { param, setParams, withQuery } from "../lib/router.js";
import { MAX_TAIL_RECORDS, Tail } from "../lib/tail.js";
import { keep } from "../lib/view.js";
import { field, input, integerInput, select, timeInput, toTimeInput } from "../ui/forms.js";
import { emptyState, errorState, whenLoaded } from "../ui/states.js";
import { badge, button, muted, notice } from "../ui/widgets.js";
import { downloadButton } from "./record-download.js";
import { recordTable } from "./record-table.js";

const PAGE_SIZE = 50;
const MAX_FIELD_BYTES = 2048;
// The API merges at most this many partitions.
const MAX_MERGED_PARTITIONS = 500;
const DEFAULT_LOOKBACK_MS = 15 * 60_000;

/** @type {[string, string][]} */
const STARTS = [["newest", "Newest"], ["oldest", "Oldest"], ["offset", "Offset"], ["time", "Time"]];
/** @type {[string, string][]} */
const ISOLATIONS = [["", "Committed"], ["read_uncommitted", "Uncommitted"]];

/** The filters in the URL. */
function currentFilters(topic) {
  const start = param("offset") ? "offset" : param("timestamp") ? "time" : param("order") === "oldest" ? "oldest" : "newest";
  return {
    start,
    partition: param("partition") || (topic.partitions > MAX_MERGED_PARTITIONS ? "0" : ""),
    offset: param("offset"),
    timestamp: param("timestamp"),
    search: param("search"),
    isolation: param("isolation"),
  };
}

/** The input has no milliseconds, and is ambiguous when daylight saving time ends. So an unedited time is not parsed. */
function chosenTime({ time, timestamp }) {
  return timestamp && time === toTimeInput(Number(timestamp)) ? timestamp : Math.max(new Date(time).getTime() || 0, 0);
}

function applyFilters(form, isLive) {
  setParams({
    partition: form.partition,
    order: form.start === "oldest" && "oldest",
    offset: form.start === "offset" && String(Number(form.offset)),
    timestamp: form.start === "time" && chosenTime(form),
    search: form.search,
    isolation: form.isolation,
    live: isLive,
    cursor: null,
    open: null,
  }, { replace: false });
}

function filterForm(topic, filters, isLive, refresh, download) {
  const form = keep(`record-filters:${topic.name}:${JSON.stringify(filters)}`, () => ({
    ...filters,
    time: toTimeInput(filters.timestamp ? Number(filters.timestamp) : Date.now() - DEFAULT_LOOKBACK_MS),
  }));
  const onchange = ({ target }) => target.form.checkValidity() && applyFilters(form, isLive);
  const onsubmit = (event) => {
    event.preventDefault();
    const before = location.hash;
    applyFilters(form, isLive);
    if (location.hash === before) refresh();
  };
  const partition = topic.partitions > MAX_MERGED_PARTITIONS
    ? integerInput(form, "partition", { max: topic.partitions - 1, required: true })
    : select(form, "partition", [["", "All"], ...partitionChoices(topic.partitions)], { onchange });
  // An offset or a time has to be entered first.
  const changeStart = (event) => ["newest", "oldest"].includes(form.start) && onchange(event);

  return h("form.toolbar.filters", { onsubmit, "aria-label": "Record filters" },
    field("Partition", partition),
    !isLive && field("Start from", select(form, "start", STARTS, { onchange: changeStart })),
    !isLive && form.start === "offset" && field("Offset", integerInput(form, "offset", { required: true })),
    !isLive && form.start === "time" && field("Local time", timeInput(form, "time")),
    field("Isolation", select(form, "isolation", ISOLATIONS, { onchange })),
    h("div.grow", null, field("Contains", input(form, "search", {
      type: "search", maxlength: 1000, placeholder: "Text in a key, value or header; case matters",
    }))),
    button(isLive ? "Apply" : "Read", null, { icon: isLive ? "search" : "refresh" }),
    download,
    button(isLive ? "Stop tail" : "Live tail", () => applyFilters(form, !isLive), { icon: isLive ? "close" : "play" }));
}

/** @returns {[string, string][]} */
function partitionChoices(partitions) {
  return Array.from({ length: partitions }, (_, index) => [String(index), String(index)]);
}

function noRecords(topic, page, { search, start, isolation, partition }) {
  if (page.stoppedBy === "budget") {
    return emptyState("No matches so far", "One request scans a limited amount of data. Continue to scan more.", "search");
  }
  if (search) return emptyState("No matches", "No record in the scanned range contains the text.", "search");
  const isSeek = param("cursor") || start === "offset" || start === "time";
  if (isSeek) return emptyState("No records", "There are no records from this position on.");
  if (topic.records > 0 && !isolation && !partition) {
    return emptyState("No committed records", "An open transaction hides all records after its first. To see them and aborted ones, choose the isolation Uncommitted.");
  }
  return emptyState("No records", "Produce a record, or start the live tail to wait for one.");
}

/**
 * @param {any} page
 * @param {Map<string, string>} trail The cursor before each cursor.
 * @param {boolean} isLoading
 * @returns {import("../lib/dom.js").VNode}
 */
export function pageButtons(page, trail, isLoading) {
  const cursor = param("cursor");
  const turn = (target) => {
    setParams({ cursor: target, open: null }, { replace: false });
    scrollTo(0, 0);
  };
  const next = () => {
    trail.set(page.next, cursor);
    turn(page.next);
  };
  return h("div.row", null,
    button(cursor && !trail.has(cursor) ? "First page" : "Previous page", () => turn(trail.get(cursor)), { kind: "small", disabled: !cursor }),
    button(page.stoppedBy === "budget" ? "Continue" : "Next page", next, { kind: "small", disabled: page.next === null || isLoading }));
}

/**
 * @param {any} page
 * @param {Map<string, string>} trail The cursor before each cursor.
 * @param {boolean} isLoading
 * @returns {import("../lib/dom.js").VNode}
 */
export function pageFooter(page, trail, isLoading) {
  const scanned = `scanned ${plural(page.scannedRecords, "record")}, ${bytes(page.scannedBytes)}`;
  const ending = { limit: "", end: " · no more records", budget: " · stopped at the scan limit" }[page.stoppedBy];
  return h("footer.card-footer", null,
    muted(isLoading ? "Reading…" : `${count(page.items.length)} shown · ${scanned}${ending}`),
    pageButtons(page, trail, isLoading));
}

/**
 * @param {number[]} partitions
 * @returns {import("../lib/dom.js").Content}
 */
export function unavailableNotice(partitions) {
  const subject = `${partitions.length === 1 ? "partition" : "partitions"} ${ranges(partitions)}`;
  return partitions.length > 0 && notice("warning", `No leader responded for ${subject}, so records are missing. The overview shows the cause.`);
}

function storedRecords(topic, filters, resource) {
  // The API's cursors only lead forwards, so this remembers the cursor before each.
  const trail = keep(`record-trail:${topic.name}:${JSON.stringify(filters)}`, () => new Map());
  return whenLoaded(resource, (page) => [
    unavailableNotice(page.unavailablePartitions),
    filters.search && page.undecodedRecords > 0
      && notice("warning", `${plural(page.undecodedRecords, "record")} could not be decoded, so the search may have missed matches.`),
    page.items.length ? recordTable(topic.name, page.items) : noRecords(topic, page, filters),
    pageFooter(page, trail, resource.isLoading),
  ]);
}

function liveRecords(topic, tail) {
  const status = tail.isPaused ? badge("Paused") : tail.isOpen ? badge("Live", "good") : badge("Connecting", "warning");
  const toggle = () => tail.setPaused(!tail.isPaused);
  const waiting = tail.error
    ? errorState(tail.error, () => tail.setPaused(false))
    : emptyState("Waiting for records", "New records appear here as they are produced.", "overview");
  return [
    h("div.toolbar", { role: "group", "aria-label": "Tail status" },
      status,
      muted(`${count(tail.received)} received${tail.received > MAX_TAIL_RECORDS ? `, the last ${MAX_TAIL_RECORDS} shown` : ""}`),
      tail.skipped > 0 && badge(`${count(tail.skipped)} skipped to keep up`, "warning"),
      h("span.grow"),
      button(tail.isPaused ? "Resume" : "Pause", toggle, { icon: tail.isPaused ? "play" : "pause", kind: "small" })),
    tail.isOpen && unavailableNotice(tail.unavailablePartitions),
    tail.error && tail.records.length > 0 && notice("warning", tail.error.message),
    // An opened record would otherwise scroll away.
    tail.records.length ? recordTable(topic.name, tail.records, { onOpen: () => tail.setPaused(true) }) : waiting,
  ];
}

/**
 * @param {any} topic
 * @returns {import("../lib/dom.js").Content}
 */
export function recordBrowser(topic) {
  const filters = currentFilters(topic);
  const { start, partition, search, isolation, offset, timestamp } = filters;
  const common = { partition, search, isolation, maxFieldBytes: MAX_FIELD_BYTES, decode: true };
  const frame = (...content) => h("section.card", { "aria-label": "Records" }, content);

  if (param("live")) {
    // A search must see every record, so it never skips.
    const url = withQuery(topicUrl(topic.name, "/tail"), { ...common, maxBacklog: !search && MAX_TAIL_RECORDS });
    const tail = keep(`${topic.id}:${url}`, () => new Tail(url));
    return frame(filterForm(topic, filters, true, () => tail.setPaused(false), null), h("div", { key: "live" }, liveRecords(topic, tail)));
  }
  const order = start === "newest" ? "newest" : "oldest";
  const params = { ...common, order, offset, timestamp, limit: PAGE_SIZE, cursor: param("cursor") };
  // A topic that is re-created has a new id, so it is read again.
  const resource = load(topicUrl(topic.name, "/records"), { params, intervalMs: 0, owner: topic.id });
  const download = search && downloadButton(topic.name, params);
  return frame(filterForm(topic, filters, false, () => resource.reload(), download), storedRecords(topic, filters, resource));
}
