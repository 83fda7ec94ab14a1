// @ts-check
// Tables, and lists that keep their filter and cursor in the URL.

import { h } from "../lib/dom.js";
import { byteRate, count } from "../lib/format.js";
import { load } from "../lib/resource.js";
import { param, setParams } from "../lib/router.js";
import { keep } from "../lib/view.js";
import { icon } from "./icons.js";
import { emptyState, whenLoaded } from "./states.js";
import { button, segmented } from "./widgets.js";

/**
 * @typedef {import("../lib/dom.js").Content} Content
 * @typedef {import("../lib/dom.js").VNode} VNode
 * @typedef {[title: string, cell: (row: any) => Content, classes?: string]} Column
 */

const PAGE_SIZE = 50;
const TYPING_DELAY_MS = 200;

/**
 * @param {Column[]} columns
 * @returns {VNode}
 */
export function tableHead(columns) {
  return h("thead", null, h("tr", null, columns.map(([title, , classes]) => h("th", { scope: "col", class: classes }, title))));
}

/**
 * @param {Column[]} columns
 * @param {any} row
 * @returns {VNode[]}
 */
export function tableCells(columns, row) {
  return columns.map(([, cell, classes]) => h("td", { class: classes }, cell(row)));
}

/**
 * @param {string} label
 * @param {Column[]} columns
 * @param {any[]} rows
 * @param {(row: any) => string | number} [key] Default: the row's position.
 * @returns {VNode}
 */
export function table(label, columns, rows, key) {
  return h("div.scroller", { key: "table" }, h("table", { "aria-label": label },
    tableHead(columns),
    h("tbody", null, rows.map((row) => h("tr", { key: key?.(row) }, tableCells(columns, row))))));
}

/**
 * @param {string} label
 * @param {string} name
 * @returns {VNode} A checkbox for a query parameter of a list.
 */
export function toggleFilter(label, name) {
  const onchange = (event) => setParams({ [name]: event.target.checked, cursor: null });
  return h("label.check", null, h("input", { type: "checkbox", checked: param(name) === "true", onchange }), label);
}

/** The fields of the API, by sort order. */
export const RATE_FIELDS = { produced: "producedBytesPerSecond", consumed: "fetchedBytesPerSecond" };

/** @type {Column[]} */
export const RATE_COLUMNS = [
  ["Produced", (row) => byteRate(row[RATE_FIELDS.produced]), "number"],
  ["Consumed", (row) => byteRate(row[RATE_FIELDS.consumed]), "number"],
];

/**
 * The order of a list with rates, which is kept in the URL.
 * @param {string[]} others The orders besides the rates. The first is the default.
 * @returns {{sort: string, control: Content}}
 */
export function sortOrder(...others) {
  const orders = [...others, ...Object.keys(RATE_FIELDS)];
  const sort = orders.includes(param("sort")) ? param("sort") : orders[0];
  const choose = (value) => setParams({ sort: value, cursor: null });
  return { sort, control: [h("span.grow"), segmented("Sort order", orders.map((order) => [order, `By ${order}`]), sort, choose)] };
}

function searchBox(label) {
  const typing = keep(`typing:${label}`, () => ({ timer: 0, stop: () => clearTimeout(typing.timer) }));
  const oninput = ({ target }) => {
    typing.stop();
    typing.timer = setTimeout(() => setParams({ search: target.value, cursor: null }), TYPING_DELAY_MS);
  };
  const props = { type: "search", placeholder: label, "aria-label": label, maxlength: 1000, spellcheck: "false" };
  return h("div.search", null, icon("search"), h("input", { ...props, value: param("search"), oninput }));
}

function pager({ items, total, position, previous, next }) {
  const show = (cursor) => {
    setParams({ cursor }, { replace: false });
    scrollTo(0, 0);
  };
  const turn = (label, cursor, iconName) => button(label, () => show(cursor), {
    icon: iconName, iconOnly: true, disabled: cursor === null,
  });
  return h("footer.card-footer", null,
    h("span.muted", null, `${count(position + 1)}–${count(position + items.length)} of ${count(total)}`),
    (previous !== null || next !== null) && h("div.row", null, turn("Previous page", previous, "left"), turn("Next page", next, "right")));
}

/**
 * A card with one page of a collection of the API.
 * @param {object} options
 * @param {string} options.label
 * @param {string} options.url
 * @param {Column[] | ((page: any) => Column[])} options.columns
 * @param {[string, Content]} options.empty The title and the detail for an empty collection.
 * @param {(row: any) => string | number} [options.key]
 * @param {string} [options.search] The label of the search box, if the collection can be searched.
 * @param {import("../lib/router.js").Params} [options.params]
 * @param {Content} [options.filters]
 * @param {(page: any) => Content} [options.note] Shown above the rows.
 * @param {(items: any[]) => any[]} [options.arrange] Filters or sorts the rows of a page.
 * @param {number} [options.intervalMs]
 * @returns {VNode}
 */
export function pagedList({ label, url, columns, empty, key, search, params, filters, note, arrange, intervalMs }) {
  const term = search && param("search");
  const resource = load(url, { params: { limit: PAGE_SIZE, ...params, search: term, cursor: param("cursor") }, intervalMs });
  const rows = (page) => {
    if (page.items.length) {
      const items = arrange?.(page.items) ?? page.items;
      return [table(label, Array.isArray(columns) ? columns : columns(page), items, key), pager(page)];
    }
    if (page.total) return emptyState("This page is empty", "The list has become shorter.", "empty", firstPage);
    return term ? emptyState("No matches", ["Nothing contains “", h("bdi", null, term), "”."], "search") : emptyState(...empty);
  };
  const firstPage = param("cursor") && button("First page", () => setParams({ cursor: null }));
  return h("section.card", { "aria-label": label },
    (search || filters) && h("div.toolbar", null, search && searchBox(search), filters),
    whenLoaded(resource, (page) => [note?.(page), rows(page)]));
}
