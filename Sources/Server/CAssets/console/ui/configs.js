// @ts-check
// The configuration of a topic or a broker.

import { h } from "../lib/dom.js";
import { bytes, duration } from "../lib/format.js";
import { pagedList } from "./table.js";
import { badge, muted, name } from "./widgets.js";

/** @typedef {import("../lib/dom.js").Content} Content */

const SOURCES = { topic: "Topic", broker: "Broker", cluster: "Cluster", file: "Properties file" };

/**
 * @param {string} property
 * @param {string} value
 * @returns {string} A time or size in larger units, or the empty string.
 */
export function readableValue(property, value) {
  const number = Number(value);
  if (!/^\d+$/.test(value) || !Number.isSafeInteger(number)) return "";
  if (property.endsWith(".ms") && number >= 1000) return duration(number / 1000);
  return property.endsWith(".bytes") && number >= 1024 ? bytes(number) : "";
}

function valueCell(config) {
  if (config.value === null) return h("i.muted", null, config.sensitive ? "hidden" : "unset");
  const readable = readableValue(config.name, config.value);
  return [h("span.mono", null, name(config.value)), readable && [" ", h("span.muted.nowrap", null, `(${readable})`)]];
}

/**
 * Lists all properties on one page, so that those that differ from their default can come first.
 * @param {string} url
 * @param {(config: any) => Content} [editButton]
 * @returns {import("../lib/dom.js").VNode}
 */
export function configList(url, editButton) {
  /** @type {import("./table.js").Column[]} */
  const columns = [
    ["Property", (config) => [h("span.mono.strong", null, config.name), h("p.hint", null, config.documentation)], "half"],
    ["Value", valueCell],
    ["Source", ({ source }) => (source === "default" ? muted("Default") : badge(SOURCES[source] ?? source, "info"))],
  ];
  if (editButton) columns.push(["Edit", editButton, "number"]);
  const isDefault = (config) => Number(config.source === "default");
  return pagedList({
    label: "Configuration", url, columns, params: { limit: 1000 }, intervalMs: 5000,
    search: "Filter properties",
    key: (config) => config.name,
    arrange: (items) => [...items].sort((a, b) => isDefault(a) - isDefault(b)),
    empty: ["No properties", "The broker reported no configuration."],
  });
}
