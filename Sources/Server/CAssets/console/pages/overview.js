// @ts-check
// Whether the cluster is healthy, and if not, what is wrong and what to do.

import { h } from "../lib/dom.js";
import { bytes, clock, count, duration, plural, words } from "../lib/format.js";
import { session } from "../lib/session.js";
import { icon } from "../ui/icons.js";
import { STATUS_TONES, isPartlyUnavailable } from "../ui/shell.js";
import { emptyState, placeholder } from "../ui/states.js";
import { table } from "../ui/table.js";
import { trafficCharts } from "../ui/traffic.js";
import { badge, card, muted, pageHeader, stats } from "../ui/widgets.js";
import { brokerTable } from "./brokers.js";

// A follower fetches several times a second.
const SILENT_MS = 2000;

function consequences(effects = []) {
  return effects.length > 0 && h("div.effects", { role: "group", "aria-label": "Consequences" },
    effects.map(({ message, remedy }) => h("details", null, h("summary", null, message), h("p", null, remedy))));
}

function banner(tone, title, detail, findings) {
  return h("section.banner", { class: tone, "aria-label": "Health" },
    h("div.row", { role: "status" }, icon(tone), h("h2", null, title), detail && h("span", null, detail)),
    findings.length > 0 && h("ul.findings", null, findings.map(({ message, remedy, isNote, effects }) =>
      h("li", null, h("p.strong", null, isNote && [badge("Note"), " "], message), h("p", null, remedy), consequences(effects)))));
}

function health({ data, error, updatedAt }) {
  if (error) {
    const title = `Broker ${session.info.nodeId} ${error.status ? "cannot report the cluster's health" : "does not respond"}`;
    const remedy = error.status ? error.message : "It serves this page. Check that it is running, or open another broker's console.";
    return banner("danger", title, null, [{ message: `The data below is stale since ${clock(updatedAt)}.`, remedy }]);
  }
  const problems = data.problems
    .map((problem, index) => ({ ...problem, effects: data.problems.filter(({ causedBy }) => causedBy === index) }))
    .filter(({ causedBy }) => causedBy === null);
  const detail = data.status === "healthy" ? "All brokers are up, and all replicas are in sync." : plural(problems.length, "problem");
  const findings = [...problems, ...data.notes.map((note) => ({ ...note, isNote: true }))];
  const title = isPartlyUnavailable(data)
    ? `${plural(data.leaderlessPartitions, "partition")} ${data.leaderlessPartitions === 1 ? "is" : "are"} unavailable`
    : `The cluster is ${data.status}`;
  return banner(STATUS_TONES[data.status], title, detail, findings);
}

function totals(cluster) {
  const up = cluster.brokers.filter((broker) => broker.state === "up").length;
  const sizes = cluster.brokers.map((broker) => broker.sizeBytes).filter((size) => size !== null);
  const trouble = (label, value, tone) => ({ label, value: count(value), tone: value > 0 && tone });
  return stats([
    { label: "Brokers up", value: `${up} of ${cluster.brokers.length}`, tone: up < cluster.brokers.length && "danger" },
    { label: "Topics", value: count(cluster.topics) },
    { label: "Partitions", value: count(cluster.partitions) },
    { label: "Stored", value: bytes(sizes.length ? sizes.reduce((sum, size) => sum + size) : null) },
    trouble("Under-replicated", cluster.underReplicatedPartitions, "warning"),
    trouble("Under min ISR", cluster.underMinIsrPartitions, "danger"),
    trouble("Leaderless", cluster.leaderlessPartitions, "danger"),
  ]);
}

function lastFetch({ role, silentMs }) {
  if (role === "leader" || silentMs === null) return muted(count(null));
  return silentMs < SILENT_MS ? "Now" : badge(`${duration(silentMs / 1000)} ago`, "warning");
}

function quorumCard(quorum) {
  if (!quorum) {
    return card("Metadata quorum", null, emptyState("The quorum has no leader", "Start a majority of the voters.", "danger"));
  }
  return card("Metadata quorum", muted(`Epoch ${quorum.epoch} · offset ${count(quorum.highWatermark)}`),
    table("Quorum members", [
      ["Node", (member) => h("span.strong", null, member.id)],
      ["Role", ({ role }) => (role === "leader" ? badge("Leader", "info") : words(role))],
      ["Lag", (member) => count(member.lag), "number"],
      ["Last fetch", lastFetch, "number"],
    ], [...quorum.members].sort((a, b) => a.id - b.id), (member) => member.id));
}

/**
 * @param {import("../lib/resource.js").Resource} cluster
 * @returns {import("../lib/dom.js").Content}
 */
export function overviewPage(cluster) {
  const { data, error } = cluster;
  const identity = data && muted(["Cluster ", h("span.mono", null, data.clusterId), ` · metadata version ${data.metadataVersion}`]);
  const header = pageHeader({ title: "Overview", actions: identity });
  if (!data) {
    const alternative = error?.status === 403 && h("p.state", null, h("a", { href: "#/topics" }, "Go to your topics"));
    return [header, h("div.card", { key: "placeholder" }, placeholder(cluster), alternative)];
  }
  return [
    header,
    health(cluster),
    h("div.stack", { class: error && "stale" },
      totals(data),
      trafficCharts(),
      h("div.split", null, card("Brokers", null, brokerTable(data.brokers)), quorumCard(data.quorum))),
  ];
}
