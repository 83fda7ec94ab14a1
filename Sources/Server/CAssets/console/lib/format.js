// @ts-check
// Numbers, sizes and times as text. An unknown value is a dash.

/** @typedef {number | null | undefined} Quantity */

export const UNKNOWN = "–";

const BYTE_UNITS = ["B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"];
/** @type {[string, number][]} */
const TIME_UNITS = [["d", 86_400], ["h", 3600], ["min", 60], ["s", 1]];
const whole = new Intl.NumberFormat("en-US", { maximumFractionDigits: 0 });
const significant = new Intl.NumberFormat("en-US", { maximumSignificantDigits: 3 });
const abbreviated = new Intl.NumberFormat("en-US", { notation: "compact", maximumSignificantDigits: 3 });

/**
 * @param {(value: number) => string} format
 * @returns {(value: Quantity) => string}
 */
const orUnknown = (format) => (value) => (value === null || value === undefined ? UNKNOWN : format(value));
const rounded = (value) => (value >= 100 ? whole : significant).format(value);
const pad = (value, width = 2) => String(value).padStart(width, "0");

export const count = orUnknown((value) => whole.format(value));

export const compact = orUnknown((value) => abbreviated.format(value));

export const bytes = orUnknown((value) => {
  const unit = Math.min(Math.floor(Math.log2(Math.max(value, 1)) / 10), BYTE_UNITS.length - 1);
  return `${unit ? rounded(value / 1024 ** unit) : whole.format(value)} ${BYTE_UNITS[unit]}`;
});

export const byteRate = orUnknown((value) => `${bytes(value)}/s`);

export const milliseconds = orUnknown((value) => (value < 1000 ? `${rounded(value)} ms` : `${rounded(value / 1000)} s`));

/** Formats seconds in the two largest units, such as "2 h 5 min". */
export const duration = orUnknown((value) => {
  if (value < 10) return `${Math.round(Math.max(value, 0) * 10) / 10} s`;
  const total = Math.round(value);
  const index = TIME_UNITS.findIndex(([, size]) => total >= size);
  const [[unit, size], smaller] = TIME_UNITS.slice(index);
  const rest = smaller ? Math.floor((total % size) / smaller[1]) : 0;
  return `${count(Math.floor(total / size))} ${unit}${rest ? ` ${rest} ${smaller[0]}` : ""}`;
});

/** Formats Unix milliseconds as the local time of day. */
export const clock = orUnknown((value) => {
  const date = new Date(value);
  return `${pad(date.getHours())}:${pad(date.getMinutes())}:${pad(date.getSeconds())}`;
});

/** Formats Unix milliseconds as the local date and time. */
export const dateTime = orUnknown((value) => {
  const date = new Date(value);
  if (value < 0) return UNKNOWN;
  if (Number.isNaN(date.getTime())) return String(value);
  return `${date.getFullYear()}-${pad(date.getMonth() + 1)}-${pad(date.getDate())} ${clock(value)}`;
});

/** Like `dateTime`, with milliseconds. */
export const timestamp = orUnknown((value) => {
  const text = dateTime(value);
  return text.includes(":") ? `${text}.${pad(value % 1000, 3)}` : text;
});

/**
 * @param {number} value
 * @param {string} noun
 * @returns {string} Such as "1 record" or "2 records".
 */
export function plural(value, noun) {
  return `${count(value)} ${noun}${value === 1 ? "" : "s"}`;
}

/**
 * @param {number[]} values
 * @returns {string} Such as "0–3, 7".
 */
export function ranges(values) {
  /** @type {any} */
  const runs = [];
  for (const value of [...values].sort((a, b) => a - b)) {
    if (runs.at(-1)?.[1] === value - 1) runs.at(-1)[1] = value;
    else runs.push([value, value]);
  }
  return runs.map(([first, last]) => (first === last ? first : `${first}–${last}`)).join(", ");
}

/**
 * @param {string} text A constant such as "DESCRIBE_CONFIGS" or "PreparingRebalance".
 * @returns {string} Such as "Describe configs" or "Preparing rebalance".
 */
export function words(text) {
  return capitalized(text.replace(/([a-z])([A-Z])/g, "$1 $2").replaceAll("_", " ").toLowerCase());
}

/**
 * @param {string} text
 * @returns {string}
 */
export function capitalized(text) {
  return text.charAt(0).toUpperCase() + text.slice(1);
}
