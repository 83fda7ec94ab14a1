// @ts-check
// Work in progress: transactions and reassignments.

import { h } from "../lib/dom.js";
import { UNKNOWN, bytes, dateTime, duration, ranges, words } from "../lib/format.js";
import { param } from "../lib/router.js";
import { pagedList, toggleFilter } from "../ui/table.js";
import { badge, meter, muted, name, pageHeader, topicLink } from "../ui/widgets.js";

/** @typedef {import("../lib/dom.js").Content} Content */

const TRANSACTION_TONES = { Ongoing: "info", "Complete commit": "good", "Complete abort": "neutral", Empty: "neutral" };

/**
 * @param {{topic: string, partitions: number[]}[]} assignments
 * @returns {Content}
 */
export function assignmentList(assignments) {
  if (!assignments.length) return muted(UNKNOWN);
  return assignments.map(({ topic, partitions }) => h("div", { key: topic }, topicLink(topic), " ", muted(ranges(partitions))));
}

function openFor({ startTime }) {
  if (startTime === null) return muted(UNKNOWN);
  return h("span", { title: `Since ${dateTime(startTime)}` }, duration((Date.now() - startTime) / 1000));
}

/** @returns {Content} */
export function transactionsPage() {
  const open = param("open") === "true";
  return [
    pageHeader({ title: "Transactions", subtitle: "An open transaction holds back the read_committed consumers of its partitions." }),
    pagedList({
      label: "Transactions",
      url: "transactions",
      params: { open },
      search: "Filter transactional ids",
      filters: toggleFilter("Open only", "open"),
      columns: [
        ["Transactional id", (row) => h("span.strong", null, name(row.transactionalId))],
        ["State", ({ state }) => badge(words(state), TRANSACTION_TONES[words(state)] ?? "warning")],
        ["Partitions", (row) => assignmentList(row.topics)],
        ["Open for", openFor, "number"],
        ["Timeout", ({ timeoutMs }) => duration(timeoutMs === null ? null : timeoutMs / 1000), "number"],
        ["Producer id", (row) => row.producerId, "number"],
        ["Epoch", (row) => row.producerEpoch ?? UNKNOWN, "number"],
      ],
      key: (row) => row.transactionalId,
      empty: open
        ? ["No open transactions", "Every transaction has been committed or aborted."]
        : ["No transactional ids", "An id appears when a producer with transactional.id starts."],
    }),
  ];
}

function replicaChanges({ replicas, adding, removing }) {
  return h("div.badges", null, [...new Set([...replicas, ...adding, ...removing])].map((id) => {
    if (adding.includes(id)) return badge(`${id} adding`, "info");
    return removing.includes(id) ? badge(`${id} removing`, "warning") : badge(id);
  }));
}

function progress({ copiedBytes, totalBytes }) {
  if (copiedBytes === null || totalBytes === null) return muted("Unknown");
  const fraction = totalBytes ? Math.min(copiedBytes / totalBytes, 1) : 1;
  return h("div.usage", null, meter(fraction, "Copied"), `${Math.floor(100 * fraction)}%`, muted(`${bytes(copiedBytes)} of ${bytes(totalBytes)}`));
}

/** @returns {Content} */
export function reassignmentsPage() {
  return [
    pageHeader({ title: "Reassignments", subtitle: "Replicas that are moving between brokers." }),
    pagedList({
      label: "Reassignments",
      url: "reassignments",
      intervalMs: 2000,
      search: "Filter by topic",
      columns: [
        ["Topic", (row) => topicLink(row.topic)],
        ["Partition", (row) => row.partition, "number"],
        ["Replicas", replicaChanges],
        ["Progress", progress, "third"],
      ],
      key: (row) => `${row.topic}:${row.partition}`,
      empty: ["No reassignments in progress", "Moves appear here while a broker is drained or partitions are reassigned."],
    }),
  ];
}
