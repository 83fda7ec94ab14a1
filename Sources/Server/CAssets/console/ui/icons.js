// @ts-check
// Line icons on a 16 by 16 grid.

import { h } from "../lib/dom.js";

const circle = (x, y, r) => `M${x - r} ${y}a${r} ${r} 0 1 0 ${2 * r} 0a${r} ${r} 0 1 0 ${-2 * r} 0`;
const RING = circle(8, 8, 6.25);

const PATHS = {
  overview: "M1.5 8.5h3l2-5.5 3 10 2-4.5h3",
  brokers: "M2 2.5h12V7H2zM2 9h12v4.5H2zM4.5 4.75h.01M4.5 11.25h.01",
  clients: "M2 3h12v8H2zM5.5 13.5h5M8 11v2.5",
  topics: "M8 2l6 3-6 3-6-3zM2 8l6 3 6-3M2 11l6 3 6-3",
  groups: `${circle(6, 5, 2.5)}M1.5 13.5c0-5 9-5 9 0M11 2.8a2.5 2.5 0 0 1 0 4.4M12.5 10c1.3.6 2 1.8 2 3.5`,
  queues: "M2 4l1.25 1.25L5.5 3M8 4.25h6M2.5 8.25h3M8 8.25h6M2.5 12.25h3M8 12.25h6",
  schemas: "M6 2.5C2.5 2.5 5.5 8 2 8c3.5 0 .5 5.5 4 5.5M10 2.5c3.5 0 .5 5.5 4 5.5-3.5 0-.5 5.5-4 5.5",
  transactions: "M2.5 5h11L11 2.5M13.5 11h-11L5 13.5",
  reassignments: "M2 4h2.5c3.5 0 3 8 6.5 8h3M2 12h2.5C8 12 7.5 4 11 4h3M12 2l2 2-2 2M12 10l2 2-2 2",
  healing: "M6 2h4v4h4v4h-4v4H6v-4H2V6h4z",
  znodes: "M2 2h5v3H2zM9.5 6.5H14v3H9.5zM9.5 11.5H14v3H9.5zM4.5 5v8h5M4.5 8h5",
  users: `${circle(8, 5, 2.75)}M2.75 14c0-5.5 10.5-5.5 10.5 0`,
  acls: "M8 1.75l5.5 2V8c0 3-2.5 5.25-5.5 6.25C5 13.25 2.5 11 2.5 8V3.75zM5.75 8l1.5 1.5 3-3",
  quotas: "M3.2 13a6.25 6.25 0 1 1 9.6 0M8 9.5l2.5-3.5",
  good: `${RING}M5.25 8.25l2 2 3.5-4`,
  warning: "M8 2l6.5 11.5h-13zM8 6.5v3M8 11.5h.01",
  danger: `${RING}M5.75 5.75l4.5 4.5M10.25 5.75l-4.5 4.5`,
  info: `${RING}M8 7.5V11M8 5h.01`,
  lock: "M3.5 7h9v7h-9zM5.5 7V4.5a2.5 2.5 0 0 1 5 0V7",
  empty: "M2 9l2-6h8l2 6v4H2zM2 9h3.5l1 1.5h3l1-1.5H14",
  search: `${circle(7, 7, 4.5)}M10.5 10.5L14 14`,
  plus: "M8 3v10M3 8h10",
  close: "M4 4l8 8M12 4l-8 8",
  left: "M10 3.5L5.5 8l4.5 4.5",
  right: "M6 3.5L10.5 8 6 12.5",
  trash: "M2.5 4h11M6 4V2h4v2M4 4l.5 10h7L12 4M6.75 7v4M9.25 7v4",
  edit: "M2.5 13.5l.5-3 8-8L13.5 5l-8 8zM9.5 4L12 6.5",
  send: "M14 2L2 6.5l5 2.5 2.5 5zM14 2L7 9",
  refresh: "M13.5 8a5.5 5.5 0 1 1-1.8-4.07L13.5 5.5M13.5 2v3.5H10",
  rewind: "M2.5 8a5.5 5.5 0 1 0 1.8-4.07L2.5 5.5M2.5 2v3.5H6",
  play: "M4.5 2.75L13 8l-8.5 5.25z",
  pause: "M5.5 3v10M10.5 3v10",
  copy: "M5.5 5.5h8v8h-8zM10.5 3.5v-1h-8v8h1",
  download: "M8 2v8.5M4.5 7L8 10.5 11.5 7M2.5 13.5h11",
  cordon: `${RING}M3.6 3.6l8.8 8.8`,
  exit: "M6.5 2.5h-4v11h4M6.5 8H14M11 5l3 3-3 3",
  sun: `${circle(8, 8, 2.75)}M8 1.5v1M8 13.5v1M1.5 8h1M13.5 8h1M3.4 3.4l.7.7M11.9 11.9l.7.7M3.4 12.6l.7-.7M11.9 4.1l.7-.7`,
  moon: "M13.75 9.5A6 6 0 1 1 6.5 2.25a5.2 5.2 0 0 0 7.25 7.25z",
};

/**
 * @param {string} name
 * @returns {import("../lib/dom.js").VNode} A decorative icon in the colour of its text.
 */
export function icon(name) {
  return h("svg.icon", { viewBox: "0 0 16 16", "aria-hidden": true }, h("path", { d: PATHS[name] }));
}
