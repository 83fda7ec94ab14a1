// @ts-check
// The actions on groups: reset offsets, and delete.

import { groupUrl, request } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { count, plural } from "../lib/format.js";
import { href, navigate } from "../lib/router.js";
import { keep } from "../lib/view.js";
import { dialog } from "../ui/dialog.js";
import { field, input, integerInput, select, timeInput, toTimeInput } from "../ui/forms.js";
import { table } from "../ui/table.js";
import { muted, name, notice } from "../ui/widgets.js";

/** @typedef {import("../lib/dom.js").Content} Content */

const MAX_PREVIEW_ROWS = 500;
/** @type {[string, string][]} */
const TARGETS = [["earliest", "Earliest"], ["latest", "Latest"], ["offset", "An offset"], ["timestamp", "A time"]];

function activeWarning({ members }) {
  return members > 0 && notice("warning", `The group has ${plural(members, "member")}. Stop its consumers first.`);
}

/** @returns {Record<string, string>} */
export function resetForm() {
  return keep("reset-offsets", () => ({ to: "earliest", topic: "", partitions: "", offset: "", time: toTimeInput(Date.now()) }));
}

/**
 * @param {Record<string, string>} form
 * @param {string[]} topics
 * @returns {Content}
 */
export function resetFields(form, topics) {
  const partitionProps = { pattern: "\\s*\\d+(\\s*,\\s*\\d+)*\\s*", title: "Numbers separated by commas", placeholder: "All, or 0, 1, 2" };
  /** @type {[string, string][]} */
  const choices = topics.map((topic) => [topic, topic]);
  return h("div.fields", null,
    field("Topic", select(form, "topic", [["", "All topics of the group"], ...choices])),
    field("Partitions", input(form, "partitions", { ...partitionProps, disabled: !form.topic })),
    field("Reset to", select(form, "to", TARGETS)),
    form.to === "offset" && field("Offset", integerInput(form, "offset", { required: true })),
    form.to === "timestamp" && field("Local time", timeInput(form, "time")));
}

/** @param {Record<string, string>} form */
export function resetRequest({ to, topic, partitions, offset, time }) {
  return {
    to,
    topic: topic || undefined,
    partitions: topic && partitions.trim() ? partitions.split(",").map(Number) : undefined,
    offset: to === "offset" ? Number(offset) : undefined,
    timestamp: to === "timestamp" ? new Date(time).getTime() : undefined,
  };
}

function effect({ committedOffset, offset, startOffset, endOffset }) {
  if (committedOffset === null) return muted("First commit");
  if (offset === committedOffset) return muted("No change");
  // The commit may be outside the log.
  const distance = offset - Math.min(Math.max(committedOffset, startOffset), endOffset);
  return distance < 0 ? `Rereads ${count(-distance)}` : `Skips ${count(distance)}`;
}

/** Whether the commits are still those of the preview, and its offsets are still in the log. */
function isCurrent(previewed, fresh) {
  return previewed.length === fresh.length && previewed.every(({ topic, partition, committedOffset, offset }, index) => {
    const now = fresh[index];
    return now.topic === topic && now.partition === partition && now.committedOffset === committedOffset
      && now.startOffset <= offset && offset <= now.endOffset;
  });
}

/**
 * Takes the focus once for each result, so that a second Enter does not confirm it unread.
 * @param {object} result
 * @param {Content} notes
 * @param {string} label
 * @param {import("../ui/table.js").Column[]} columns
 * @param {any[]} rows
 * @param {number} [maxRows]
 * @returns {Content}
 */
export function previewCard(result, notes, label, columns, rows, maxRows = MAX_PREVIEW_ROWS) {
  const state = keep("preview-focus", () => ({ result: {} }));
  const ref = (element) => {
    if (state.result !== result) element.focus();
    state.result = result;
  };
  return h("div.preview", { key: "preview", tabindex: -1, ref },
    notes,
    rows.length > 0 && h("div.card", null, table(label, columns, rows.slice(0, maxRows))),
    rows.length > maxRows && h("p.hint", null, `The first ${maxRows} of ${count(rows.length)} rows are shown.`));
}

function previewTable(items) {
  if (!items.length) return notice("info", "The group has no committed offsets to reset. Choose a topic.");
  return previewCard(items, null, "Preview", [
    ["Topic", (row) => name(row.topic)],
    ["Partition", (row) => row.partition, "number"],
    ["Committed", (row) => count(row.committedOffset), "number"],
    ["New offset", (row) => h("strong", null, count(row.offset)), "number"],
    ["Effect", effect, "number"],
  ], items);
}

/**
 * Commits exactly the offsets of the preview. A change to the form or to the group requires a new preview.
 * @param {any} group
 * @returns {Content}
 */
export function resetOffsetsDialog(group) {
  const form = resetForm();
  const body = resetRequest(form);
  const preview = keep(`reset-preview:${JSON.stringify(body)}`, () => ({ items: /** @type {any[] | null} */ (null) }));
  const { items } = preview;
  const submit = async () => {
    const fresh = (await request("POST", groupUrl(group.id, "/offsets/preview"), { body })).items;
    if (!items || !isCurrent(items, fresh)) {
      preview.items = fresh;
      if (items) throw new Error("The offsets have changed since the preview, so nothing was reset. Check the new preview.");
      return null;
    }
    const offsets = items.map(({ topic, partition, offset }) => ({ topic, partition, offset }));
    await request("PUT", groupUrl(group.id, "/offsets"), { body: { offsets } });
    return `Reset the offsets of ${plural(offsets.length, "partition")}.`;
  };
  const options = {
    title: "Reset offsets", submit, isWide: true, isDestructive: !!items,
    confirm: items ? "Reset offsets" : "Preview",
    canSubmit: !items || (items.length > 0 && !group.members),
  };
  return dialog(options,
    activeWarning(group),
    resetFields(form, group.topics),
    items?.some(({ offset }) => body.offset !== undefined && offset !== body.offset)
      && notice("info", "Where the offset is outside a partition's log, the nearest valid one is used."),
    items ? previewTable(items) : h("p.hint", null, "Nothing changes until you confirm the preview."));
}

/**
 * @param {any} group
 * @returns {Content}
 */
export function deleteGroupDialog(group) {
  const submit = async () => {
    await request("DELETE", groupUrl(group.id));
    navigate(href(["groups"]), { replace: true });
    return ["Deleted group ", name(group.id), "."];
  };
  return dialog({ title: "Delete group", confirm: "Delete group", submit, isDestructive: true, canSubmit: !group.members },
    h("p", null,
      "This permanently deletes ", h("strong", null, name(group.id)), " and its committed offsets. ",
      "A consumer that joins later starts from its ", h("code", null, "auto.offset.reset"), "."),
    activeWarning(group));
}
