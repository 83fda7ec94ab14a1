// @ts-check
// The page of a consumer group.

import { groupUrl } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { capitalized, compact, count, dateTime, duration, words } from "../lib/format.js";
import { load } from "../lib/resource.js";
import { LAG_CHART, chartCard, lagHistory } from "../ui/chart.js";
import { isOpen, opener } from "../ui/dialog.js";
import { emptyState, placeholder, staleNotice } from "../ui/states.js";
import { pagedList, table } from "../ui/table.js";
import { tabs } from "../ui/tabs.js";
import { name, notice, pageHeader, stats, topicLink } from "../ui/widgets.js";
import { deleteGroupDialog, resetOffsetsDialog } from "./group-dialogs.js";
import { groupState } from "./groups.js";
import { assignmentList } from "./operations.js";

const INTERVAL_MS = 2000;

const sample = (group) => ({ waiting: group.lagRecords, oldestSeconds: group.lagSeconds });

function lagCharts({ history }) {
  const common = { points: history, ...LAG_CHART };
  return h("div.charts", null,
    chartCard({ ...common, title: "Lag in records", format: compact, series: [["Unread", "waiting"]] }),
    chartCard({ ...common, title: "Lag in time", format: duration, series: [["Oldest unread record", "oldestSeconds"]] }));
}

function offsetList(id) {
  return pagedList({
    label: "Offsets",
    url: groupUrl(id, "/offsets"),
    intervalMs: INTERVAL_MS,
    search: "Filter by topic",
    columns: [
      ["Topic", (row) => topicLink(row.topic)],
      ["Partition", (row) => row.partition, "number"],
      ["Consumer", (row) => h("span", { title: row.memberId }, name(row.clientId))],
      ["Committed", (row) => count(row.committedOffset), "number"],
      ["End offset", (row) => count(row.endOffset), "number"],
      ["Lag", (row) => count(row.lagRecords), "number"],
      ["Time lag", (row) => duration(row.lagSeconds), "number"],
    ],
    key: (row) => `${row.topic}:${row.partition}`,
    empty: ["No offsets", "The group has not committed an offset."],
  });
}

/**
 * @param {string} id
 * @returns {import("../lib/dom.js").Content}
 */
export function memberList(id) {
  return pagedList({
    label: "Members",
    url: groupUrl(id, "/members"),
    search: "Filter members",
    columns: [
      ["Client and member id", (member) => [h("span.strong", null, name(member.clientId)), h("p.hint.mono", null, name(member.id))]],
      ["Instance id", (member) => name(member.instanceId)],
      ["Host", (member) => h("span.mono", null, name(member.host.replace(/^\//, ""))), "nowrap"],
      ["Assigned partitions", (member) => assignmentList(member.assignment)],
    ],
    key: (member) => member.id,
    empty: ["No members", "No consumer is connected to the group."],
  });
}

function taskList(id) {
  return pagedList({
    label: "Tasks",
    url: groupUrl(id, "/members"),
    search: "Filter members",
    columns: [
      ["Client and process id", (member) => [h("span.strong", null, name(member.clientId)), h("p.hint.mono", null, name(member.streams?.processId ?? null))]],
      ["Query endpoint", (member) => name(member.streams?.endpoint ?? null)],
      ["Active tasks", (member) => name(member.streams?.activeTasks.join(", ") || null)],
      ["Standby tasks", (member) => name(member.streams?.standbyTasks.join(", ") || null)],
    ],
    key: (member) => member.id,
    empty: ["No tasks", "No instance of the application is running."],
  });
}

function rebalanceList(rebalances) {
  if (!rebalances?.length) {
    return h("div.card", null, emptyState("No rebalances", "The history starts when the coordinator loads the group."));
  }
  return h("div.card", null, table("Rebalances", [
    ["Time", (rebalance) => dateTime(rebalance.time), "nowrap"],
    ["Epoch", (rebalance) => rebalance.epoch, "number"],
    ["Cause", (rebalance) => name(capitalized(rebalance.cause)), "most"],
  ], rebalances, (rebalance) => `${rebalance.epoch}:${rebalance.time}`));
}

/**
 * @param {string} id
 * @returns {import("../lib/dom.js").Content}
 */
export function groupPage(id) {
  const resource = load(groupUrl(id), { intervalMs: INTERVAL_MS, ...lagHistory(sample) });
  const group = resource.data;
  const header = pageHeader({
    title: name(id),
    parent: ["Consumer groups", "#/groups"],
    badges: group?.state && groupState(group),
    actions: group && [
      opener("delete", "Delete group", { icon: "trash", kind: "risky" }),
      opener("reset", "Reset offsets", { icon: "rewind" }),
    ],
  });
  if (!group) return [header, h("div.card", null, placeholder(resource))];
  return [
    header,
    staleNotice(resource),
    group.problem && notice("warning", name(group.problem)),
    stats([
      { label: "Members", value: count(group.members) },
      { label: "Lag", value: count(group.lagRecords) },
      { label: "Time lag", value: duration(group.lagSeconds) },
      { label: "Protocol", value: name(group.type && words(group.type)) },
      { label: "Assignor", value: name(group.assignor || null) },
      ...(group.epoch === null ? [] : [{ label: "Epoch", value: count(group.epoch) }]),
    ]),
    lagCharts(group),
    tabs([
      { id: "offsets", label: "Offsets", isMetrics: true, view: () => offsetList(id) },
      { id: "members", label: "Members", view: () => memberList(id) },
      ...(group.type === "streams" ? [{ id: "tasks", label: "Tasks", view: () => taskList(id) }] : []),
      { id: "rebalances", label: "Rebalances", view: () => rebalanceList(group.rebalances) },
    ]),
    isOpen("reset") && resetOffsetsDialog(group),
    isOpen("delete") && deleteGroupDialog(group),
  ];
}
