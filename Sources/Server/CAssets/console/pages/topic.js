// @ts-check
// The page of a topic.

import { topicUrl } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { bytes, count } from "../lib/format.js";
import { load } from "../lib/resource.js";
import { href, param, setParams } from "../lib/router.js";
import { isRestricted } from "../lib/session.js";
import { configList } from "../ui/configs.js";
import { isOpen, opener } from "../ui/dialog.js";
import { placeholder, staleNotice } from "../ui/states.js";
import { RATE_COLUMNS, pagedList, sortOrder } from "../ui/table.js";
import { tabs } from "../ui/tabs.js";
import { action, badge, meter, name, notice, pageHeader, stats } from "../ui/widgets.js";
import { groupList } from "./groups.js";
import { recordBrowser } from "./records.js";
import { addPartitionsDialog, deleteTopicDialog, editConfigDialog, produceDialog } from "./topic-dialogs.js";
import { topicHealth } from "./topics.js";

function replicaChips({ replicas, isr, offlineReplicas }) {
  if (replicas === null) return name(null);
  return h("div.badges", null, replicas.map((id) => {
    if (offlineReplicas.includes(id)) return badge(`${id} offline`, "danger");
    return isr.includes(id) ? badge(id) : badge(`${id} out of sync`, "warning");
  }));
}

function leaderLink(leader, cluster) {
  if (leader === null) return badge("None", "danger");
  const isUnreachable = cluster.data?.brokers.some(({ id, state }) => id === leader && state === "unreachable");
  return [h("a", { href: href(["brokers", leader]) }, `Broker ${leader}`), isUnreachable && [" ", badge("Unreachable", "danger")]];
}

/**
 * @param {any[]} rows topics or partitions
 * @returns {[string, (row: any) => string, string][]}
 */
function sizeColumns(rows) {
  const fields = rows.some((row) => typeof row.remoteBytes === "number")
    ? [["Local size", "sizeBytes"], ["Remote size", "remoteBytes"], ["Upload lag", "uploadLagBytes"]]
    : [["Size", "sizeBytes"]];
  return fields.map(([label, field]) => [label, (row) => bytes(row[field]), "number"]);
}

function partitionList(topic, cluster) {
  const { sort, control } = sortOrder("partition");
  const link = ({ partition }) =>
    isRestricted() ? partition : h("a", { href: href(["topics", topic, "records"], { partition }), title: "Show the records" }, partition);
  return pagedList({
    label: "Partitions",
    url: topicUrl(topic, "/partitions"),
    params: { sort, rates: true },
    filters: control,
    columns: ({ items }) => [
      ["Partition", link],
      ["Leader", ({ leader }) => leaderLink(leader, cluster), "nowrap"],
      ["Replicas", replicaChips],
      ["ISR", ({ isr, underMinIsr }) => [name(isr?.join(", ") ?? null), underMinIsr && [" ", badge("Under min ISR", "danger")]]],
      ["Leader epoch", (row) => count(row.leaderEpoch), "number"],
      ["Start offset", (row) => count(row.startOffset), "number"],
      ["End offset", (row) => count(row.endOffset), "number"],
      ...sizeColumns(items),
      ...RATE_COLUMNS,
    ],
    key: (row) => row.partition,
    empty: ["No partitions", "The topic is being created or deleted."],
  });
}

function clientList(topic) {
  const rate = (client) => client.producedBytesPerSecond + client.fetchedBytesPerSecond;
  return pagedList({
    label: "Clients",
    url: topicUrl(topic, "/clients"),
    intervalMs: 2000,
    note: ({ missingBrokers }) => missingBrokers.length > 0
      && notice("warning", `Broker ${missingBrokers.join(", ")} did not respond, so its clients are missing.`),
    columns: ({ items }) => [
      ["Client id", (client) => h("span.strong", null, name(client.clientId))],
      ["Principal", (client) => name(client.principal)],
      ["Host", (client) => h("span.mono", null, name(client.host)), "nowrap"],
      ...RATE_COLUMNS,
      ["Last 10 s", (client) => meter(rate(client) / (rate(items[0]) || 1), "Traffic relative to the busiest client")],
    ],
    key: (client) => JSON.stringify([client.clientId, client.principal, client.host]),
    empty: ["No active clients", "No client has produced or consumed in the last 10 seconds."],
  });
}

function editButton(config) {
  const open = () => setParams({ dialog: "edit", config: config.name });
  return !config.readOnly && action(`Edit ${config.name}`, open, { icon: "edit", iconOnly: true, kind: "quiet small" });
}

/**
 * @param {string} topicName
 * @param {import("../lib/resource.js").Resource} cluster
 * @returns {import("../lib/dom.js").Content}
 */
export function topicPage(topicName, cluster) {
  const resource = load(topicUrl(topicName));
  const topic = resource.data;
  const header = pageHeader({
    title: name(topicName),
    parent: ["Topics", "#/topics"],
    badges: topic && [topicHealth(topic), topic.internal && badge("Internal")],
    actions: topic && !topic.internal && [
      opener("delete", "Delete topic", { icon: "trash", kind: "risky" }),
      opener("partitions", "Add partitions", { icon: "plus" }),
      opener("produce", "Produce record", { icon: "send", kind: "primary" }),
    ],
  });
  if (!topic) return [header, h("div.card", null, placeholder(resource))];
  return [
    header,
    staleNotice(resource),
    stats([
      { label: "Records", value: count(topic.records), note: topic.cleanupPolicy?.includes("compact") && "before compaction" },
      ...sizeColumns([topic]).map(([label, size]) => ({ label, value: size(topic) })),
      { label: "Partitions", value: count(topic.partitions) },
      { label: "Replication factor", value: count(topic.replicationFactor) },
      { label: "Cleanup policy", value: name(topic.cleanupPolicy) },
    ]),
    tabs([
      { id: "records", label: "Records", view: () => recordBrowser(topic) },
      { id: "partitions", label: "Partitions", isMetrics: true, view: () => partitionList(topicName, cluster) },
      { id: "groups", label: "Consumer groups", isMetrics: true, view: () => groupList(topicName) },
      { id: "clients", label: "Clients", view: () => clientList(topicName) },
      { id: "configuration", label: "Configuration", view: () => configList(topicUrl(topicName, "/configs"), editButton) },
    ]),
    isOpen("produce") && produceDialog(topic),
    isOpen("partitions") && addPartitionsDialog(topic),
    isOpen("edit") && editConfigDialog(topicName, param("config")),
    isOpen("delete") && deleteTopicDialog(topic),
  ];
}
