// @ts-check
// The nodes' states, the balancer's plan, and what the cluster has done by itself.

import { h } from "../lib/dom.js";
import { UNKNOWN, bytes, capitalized, count, dateTime, plural, words } from "../lib/format.js";
import { load } from "../lib/resource.js";
import { emptyState, whenLoaded } from "../ui/states.js";
import { table } from "../ui/table.js";
import { badge, card, muted, name, notice, pageHeader, topicLink } from "../ui/widgets.js";

/** @typedef {import("../lib/dom.js").Content} Content */

const STATE_TONES = { active: "good", maintenance: "info", draining: "warning", lost: "danger", retired: "neutral" };
const MOVES_SHOWN = 50;

const time = (value) => (value === null ? muted(UNKNOWN) : dateTime(value));

function quorumRole({ voter, mayVote, running }) {
  if (voter) return "Voter";
  if (mayVote) return "May vote";
  return running ? "Observer" : muted(UNKNOWN);
}

function nodeTable({ items }) {
  return table("Nodes", [
    ["Node", (node) => node.id, "number"],
    ["State", ({ state }) => badge(words(state), STATE_TONES[state])],
    ["Running", (node) => (node.running ? "Yes" : "No")],
    ["Quorum", quorumRole],
    ["Rack", (node) => name(node.rack)],
    ["Since", (node) => time(node.since), "nowrap"],
    ["Until", (node) => time(node.until), "nowrap"],
  ], items, (node) => node.id);
}

function planView({ mode, pausedBecause, partitions, bytes: size, moves, obstacles }) {
  const shown = moves.slice(0, MOVES_SHOWN);
  return [
    pausedBecause && notice("warning", `Automatic moves are paused, because ${pausedBecause}.`),
    obstacles.map((obstacle) => notice("warning", name(`${obstacle}.`))),
    !partitions && emptyState("No moves are planned", `balancer.mode is ${mode}.`),
    partitions > 0 && table("Moves", [
      ["Topic", (move) => topicLink(move.topic)],
      ["Partition", (move) => move.partition, "number"],
      ["Replicas", (move) => `${move.from.join(", ")} → ${move.to.join(", ")}`, "nowrap"],
      ["To copy", (move) => bytes(move.bytes), "number"],
      ["State", (move) => (move.started ? badge("Moving", "info") : badge("Planned"))],
      ["Reason", (move) => name(`${capitalized(move.task)}, ${move.reason}`)],
    ], shown),
    shown.length < partitions && h("p.hint", null, `The first ${shown.length} of ${count(partitions)} moves, which copy ${bytes(size)}.`),
  ];
}

function actionTable({ items }) {
  if (!items.length) return emptyState("No automatic actions", "Lost nodes, replaced voters and automatic moves appear here.");
  return table("Automatic actions", [
    ["Time", (action) => time(action.time), "nowrap"],
    ["Action", (action) => words(action.action), "nowrap"],
    ["Subject", ({ node, partitions }) => (node === null ? plural(partitions, "partition") : `Node ${node}`), "nowrap"],
    ["Reason", (action) => name(capitalized(action.reason))],
  ], [...items].reverse());
}

/** @returns {Content} */
export function healingPage() {
  return [
    pageHeader({ title: "Healing", subtitle: "What the cluster does by itself about lost nodes and uneven load." }),
    card("Nodes", null, whenLoaded(load("cluster/nodes"), nodeTable)),
    card("Plan", null, whenLoaded(load("cluster/plan", { intervalMs: 5000 }), planView)),
    card("Recent automatic actions", null, whenLoaded(load("cluster/actions"), actionTable)),
  ];
}
