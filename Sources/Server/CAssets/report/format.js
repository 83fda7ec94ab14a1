// @ts-check
// Elements and numbers. Strings become text nodes; nothing in the report is parsed as markup.
"use strict";

const COLOR_COUNT = 8;
const MISSING = "–";

/**
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {Record<string, string>} attributes
 * @param {...(Node | string)} children
 */
function element(tag, attributes, ...children) {
  const node = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) node.setAttribute(name, value);
  node.append(...children);
  return node;
}

/** @param {string} id */
const byId = (id) => /** @type {HTMLElement} */ (document.getElementById(id));

/** @param {string} id @param {string} title @param {...Node} children */
const section = (id, title, ...children) => element("section", { id }, element("h2", {}, title), ...children);

/** @param {string} text */
const note = (text) => element("p", { class: "note" }, text);

/** @param {number} color @param {number} dash */
function swatch(color, dash) {
  const node = element("span", { class: `swatch dash-${dash % 3}` });
  node.style.color = `var(--series-${color % COLOR_COUNT})`;
  return node;
}

/**
 * Dashes tell subjects apart once the colors repeat.
 * @param {Subject} subject
 */
const dashOf = (subject) => Math.floor(subject.index / COLOR_COUNT);

/** @param {number} value @param {number} digits */
const fixed = (value, digits) =>
  value.toLocaleString("en-US", { minimumFractionDigits: digits, maximumFractionDigits: digits });

/**
 * With the precision of the table in the terminal.
 * @param {number} value
 */
const formatNumber = (value) => fixed(value, value === 0 ? 0 : value < 10 ? 3 : value < 1000 ? 1 : 0);

/** @param {number} value */
const formatTick = (value) =>
  value.toLocaleString("en-US", { notation: "compact", maximumSignificantDigits: 5 });

/** @param {number | null | undefined} milliseconds Since 1970. */
function formatTime(milliseconds) {
  const date = new Date(milliseconds ?? NaN);
  return Number.isNaN(date.getTime()) ? undefined : `${date.toISOString().slice(0, -5).replace("T", " ")} UTC`;
}

/** @param {number} count @param {string} noun */
const plural = (count, noun) => `${fixed(count, 0)} ${noun}${count === 1 ? "" : "s"}`;
