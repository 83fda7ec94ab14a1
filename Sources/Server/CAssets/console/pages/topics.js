// @ts-check
// The list of topics.

import { bytes, count } from "../lib/format.js";
import { param } from "../lib/router.js";
import { isOpen, opener } from "../ui/dialog.js";
import { RATE_COLUMNS, pagedList, sortOrder, toggleFilter } from "../ui/table.js";
import { badge, name, pageHeader, topicLink } from "../ui/widgets.js";
import { createTopicDialog } from "./topic-dialogs.js";

/** @typedef {import("../lib/dom.js").Content} Content */

const SIZE_ORDER_INTERVAL_MS = 30_000;

/**
 * @param {any} topic
 * @returns {Content}
 */
export function topicHealth({ leaderlessPartitions, underMinIsrPartitions, underReplicatedPartitions }) {
  if (leaderlessPartitions) return badge(`${count(leaderlessPartitions)} leaderless`, "danger");
  if (underMinIsrPartitions) return badge(`${count(underMinIsrPartitions)} under min ISR`, "danger");
  if (underReplicatedPartitions) return badge(`${count(underReplicatedPartitions)} under-replicated`, "warning");
  return badge("In sync", "good");
}

/** @returns {Content} */
export function topicsPage() {
  const { sort, control } = sortOrder("name", "size");
  return [
    pageHeader({ title: "Topics", actions: opener("create", "Create topic", { icon: "plus", kind: "primary" }) }),
    pagedList({
      label: "Topics",
      url: "topics",
      params: { sort, rates: true, internal: param("internal") === "true" },
      // This order takes the sizes of all partitions from every broker.
      intervalMs: sort === "size" ? SIZE_ORDER_INTERVAL_MS : undefined,
      search: "Filter topics",
      filters: [toggleFilter("Internal topics", "internal"), control],
      columns: [
        ["Name", (topic) => [topicLink(topic.name), topic.internal && [" ", badge("Internal")]], "third"],
        ["State", topicHealth],
        ["Partitions", (topic) => count(topic.partitions), "number"],
        ["Replicas", (topic) => count(topic.replicationFactor), "number"],
        ["Cleanup", (topic) => name(topic.cleanupPolicy), "nowrap"],
        ["Records", (topic) => count(topic.records), "number"],
        ["Size", (topic) => bytes(topic.sizeBytes), "number"],
        ...RATE_COLUMNS,
      ],
      key: (topic) => topic.name,
      empty: ["No topics", "Create a topic to produce records to it."],
    }),
    isOpen("create") && createTopicDialog(),
  ];
}
