// @ts-check
// Records as rows that open to show their key, value and headers.

import { topicUrl } from "../lib/api.js";
import { fieldOf, toBytes, toHex } from "../lib/bytes.js";
import { h } from "../lib/dom.js";
import { bytes, timestamp } from "../lib/format.js";
import { load } from "../lib/resource.js";
import { href, param, setParams } from "../lib/router.js";
import { icon } from "../ui/icons.js";
import { payload, preview } from "../ui/payload.js";
import { emptyState, placeholder } from "../ui/states.js";
import { table, tableCells, tableHead } from "../ui/table.js";
import { badge, facts, notice } from "../ui/widgets.js";
import { schemaLink } from "./schemas.js";

const MAX_HEADERS = 200;
const MAX_HEADER_LENGTH = 4096;

/** @type {import("../ui/table.js").Column[]} */
const COLUMNS = [
  ["Partition", (record) => record.partition, "number record-partition"],
  ["Offset", (record) => record.offset, "number record-offset"],
  ["Key", (record) => preview(fieldOf(record, "key")), "clipped record-key"],
  ["Value", (record) => [record.valueError && [badge("Not decoded", "warning"), " "], preview(fieldOf(record, "value"))], "clipped"],
  ["Size", (record) => bytes(record.valueSize), "number record-size"],
];

const idOf = ({ partition, offset }) => `${partition}-${offset}`;

function headerField(header, name) {
  const field = fieldOf(header, name);
  const text = field.base64 === null ? field.text : toHex(toBytes(field));
  if (!text) return preview(field);
  return h("span.mono", null,
    field.base64 !== null && [h("span.escape", null, "hex"), " "],
    h("bdi.name", null, text.slice(0, MAX_HEADER_LENGTH)),
    text.length > MAX_HEADER_LENGTH && h("span.escape", null, "shortened"));
}

function headerList(headers) {
  return h("section.payload", { "aria-label": "Headers" },
    h("div.row", null, h("h3", null, "Headers"), h("span.muted", null, headers.length || "None")),
    headers.length > 0 && h("div.card", null, table("Headers", [
      ["Name", (header) => headerField(header, "name")],
      ["Value", (header) => headerField(header, "value")],
    ], headers.slice(0, MAX_HEADERS))),
    headers.length > MAX_HEADERS && h("p.hint", null, `The first ${MAX_HEADERS} are shown.`));
}

function recordField(id, label, record) {
  const name = label.toLowerCase();
  const [schema, error] = [record[`${name}Schema`], record[`${name}Error`]];
  return h("div.stack", null,
    payload(`${id}-${name}`, label, fieldOf(record, name), record[`${name}Size`]),
    schema && facts([[`${label} schema`, schemaLink(schema)]]),
    error && notice("warning", `The ${name} cannot be decoded. ${error}`));
}

function details(topic, listed) {
  const { partition, offset } = listed;
  let record = listed;
  if (listed.truncated) {
    // The list has already applied the isolation level.
    const params = { partition, offset, limit: 1, isolation: "read_uncommitted", decode: true };
    const whole = load(topicUrl(topic, "/records"), { params, intervalMs: 0, owner: idOf(listed) });
    if (!whole.data) return placeholder(whole);
    record = whole.data.items[0];
    if (record?.offset !== offset || record.timestamp !== listed.timestamp) {
      return emptyState("The record is not available", "It was deleted, or its partition has no leader.");
    }
  }
  const id = `${topic}-${idOf(record)}`;
  const link = href(["topics", topic, "records"], { partition, offset, isolation: param("isolation"), open: idOf(record) });
  return h("div.record", null,
    recordField(id, "Value", record),
    h("div.stack", null,
      recordField(id, "Key", record),
      headerList(record.headers),
      facts([[record.timestampType, record.timestamp], ["Link", h("a", { href: link }, "This record")]])));
}

/**
 * The query parameter `open` lists the open rows.
 * @param {string} topic
 * @param {any[]} records
 * @param {{label?: string, columns?: import("../ui/table.js").Column[], onOpen?: () => void}} options `columns` follow the timestamp.
 * @returns {import("../lib/dom.js").VNode}
 */
export function recordTable(topic, records, { label = "Records", columns: rest = COLUMNS, onOpen } = {}) {
  const open = param("open").split("_").filter(Boolean);
  const isOpen = (record) => open.includes(idOf(record));
  const toggle = (record) => {
    // Dragging over a row selects its text.
    if (getSelection()?.type === "Range" && document.activeElement?.localName !== "button") return;
    if (!isOpen(record)) onOpen?.();
    const shown = records.filter((other) => isOpen(other) !== (other === record));
    setParams({ open: shown.map(idOf).join("_") });
  };
  const disclosure = (record) => h("button.disclosure", {
    type: "button",
    "aria-expanded": isOpen(record),
    "aria-label": `Record at partition ${record.partition}, offset ${record.offset}`,
  }, icon("right"));

  /** @type {import("../ui/table.js").Column[]} */
  const columns = [
    ["Timestamp", (record) => h("div.usage", null, disclosure(record), timestamp(record.timestamp)), "record-time"],
    ...rest,
  ];
  return h("div.scroller", { key: "records" }, h("table.records", { "aria-label": label },
    tableHead(columns),
    records.map((record) => h("tbody", { key: idOf(record), class: isOpen(record) && "open" },
      h("tr.summary", { onclick: () => toggle(record) }, tableCells(columns, record)),
      isOpen(record) && h("tr", null, h("td", { colspan: columns.length }, details(topic, record)))))));
}
