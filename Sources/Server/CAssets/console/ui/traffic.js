// @ts-check
// Live charts of throughput and latency, for the cluster or one broker.

import { request } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { byteRate, compact, milliseconds } from "../lib/format.js";
import { Resource } from "../lib/resource.js";
import { href, param, setParams, withQuery } from "../lib/router.js";
import { keep } from "../lib/view.js";
import { chartCard } from "./chart.js";
import { placeholder } from "./states.js";
import { badge, segmented } from "./widgets.js";

const HISTORY_SECONDS = 300;
// The latest seconds are read again, because a slow broker's share of them may have been missing.
const OVERLAP_SECONDS = 4;
// Leaders sample ten times a second, and a few samples prove nothing.
const FOLLOWER_WAIT_MIN_MS = 1000;
const NO_POINTS = [];

function pollTraffic(broker) {
  const resource = new Resource(async (signal, { data, updatedAt }) => {
    const seconds = Math.min(Math.round((Date.now() - updatedAt) / 1000) + OVERLAP_SECONDS, HISTORY_SECONDS);
    const response = await request("GET", withQuery("traffic", { seconds: Math.max(seconds, 1), broker }), { signal });
    const byTime = new Map([...(data?.points ?? []), ...response.points].map((point) => [point.time, point]));
    const points = [...byTime.values()].sort((a, b) => a.time - b.time).slice(-HISTORY_SECONDS);
    return { ...response, points };
  });
  resource.intervalMs = 1000;
  resource.reload();
  return resource;
}

function slowestFollower(points) {
  const totals = new Map();
  for (const { broker, waitMs } of points.flatMap((point) => point.followerWaits)) totals.set(broker, (totals.get(broker) ?? 0) + waitMs);
  const sum = [...totals.values()].reduce((a, b) => a + b, 0);
  if (sum < FOLLOWER_WAIT_MIN_MS) return null;
  const [[id, waitMs]] = [...totals].sort((a, b) => b[1] - a[1]);
  return h("p.muted", null, "Slowest follower: ", h("a", { href: href(["brokers", id]) }, `broker ${id}`),
    `, with ${Math.round((100 * waitMs) / sum)} % of the wait for replication.`);
}

/**
 * @param {number} [broker] Default: the sum of all brokers.
 * @returns {import("../lib/dom.js").VNode}
 */
export function trafficCharts(broker) {
  const resource = keep(`traffic:${broker}`, () => pollTraffic(broker));
  const span = param("span") === "60" ? "60" : "300";
  const common = { points: resource.data?.points ?? NO_POINTS, spanMs: 1000 * Number(span), gapMs: 1500 };
  const substitute = !resource.data && placeholder(resource);
  const missing = resource.data?.missingBrokers ?? [];

  return h("section.stack.tight", { "aria-label": "Traffic" },
    h("div.row", null,
      h("h2", null, "Traffic"),
      resource.data && resource.error && badge("Stale", "warning"),
      missing.length > 0 && badge(`Excludes past and present traffic of broker ${missing.join(", ")}`, "warning"),
      h("span.grow"),
      segmented("Time span", [["60", "1 min"], ["300", "5 min"]], span, (value) => setParams({ span: value }))),
    h("div.charts.pairs", { class: resource.data && resource.error && "stale" },
      chartCard({
        ...common, title: "Throughput", format: byteRate, isBinary: true, minStep: 256,
        series: [["Produced", "producedBytes"], ["Consumed", "fetchedBytes"]],
      }, substitute),
      chartCard({
        ...common, title: "Produce rate", format: (value) => (typeof value === "number" ? `${compact(value)}/s` : compact(value)),
        series: [["Records", "producedRecords"], ["Requests", "produceRequests"]],
      }, substitute),
      chartCard({
        ...common, title: "Produce latency", format: milliseconds, minStep: 0.1,
        series: [["p50", "latencyP50Ms"], ["p99", "latencyP99Ms"]],
      }, substitute),
      chartCard({
        ...common, title: "Mean time by phase", format: milliseconds, minStep: 0.1,
        series: [["Queue", "queueMs"], ["Fsync", "fsyncMs"], ["Replication", "replicationMs"], ["Throttle", "throttleMs"]],
      }, substitute)),
    slowestFollower(common.points.slice(-Number(span))));
}
