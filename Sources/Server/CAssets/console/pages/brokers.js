// @ts-check
// The list of brokers, and the page of one.

import { request } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { UNKNOWN, bytes, count, plural, words } from "../lib/format.js";
import { Resource, reloadAll } from "../lib/resource.js";
import { href, navigate } from "../lib/router.js";
import { keep } from "../lib/view.js";
import { configList } from "../ui/configs.js";
import { dialog, isOpen, opener, toast } from "../ui/dialog.js";
import { field, input } from "../ui/forms.js";
import { emptyState, notFoundState, placeholder, staleNotice, whenLoaded } from "../ui/states.js";
import { RATE_COLUMNS, RATE_FIELDS, sortOrder, table } from "../ui/table.js";
import { tabs } from "../ui/tabs.js";
import { trafficCharts } from "../ui/traffic.js";
import { action, badge, card, facts, meter, muted, name, notice, pageHeader, stats } from "../ui/widgets.js";

/** @typedef {import("../lib/dom.js").Content} Content */

const BROKER_TONES = { up: "good", fenced: "danger", unreachable: "danger" };
const DISK_TONES = { ok: "good", low: "warning", full: "danger", offline: "danger" };

const address = ({ host, port }) => (host === null ? null : `${host.includes(":") ? `[${host}]` : host}:${port}`);
const usedFraction = (disk) => (disk.totalBytes && disk.usableBytes !== null ? 1 - disk.usableBytes / disk.totalBytes : null);

function brokerBadges(broker) {
  return [
    badge(words(broker.state), BROKER_TONES[broker.state]),
    broker.isController && badge("Controller", "info"),
    broker.demoted && badge("Demoted", "danger"),
    broker.cordoned && badge("Cordoned", "warning"),
  ];
}

function diskUsage(disk) {
  const used = usedFraction(disk);
  if (used === null) return disk.state === "offline" ? badge("Offline", "danger") : muted(UNKNOWN);
  return h("div.usage", { title: disk.path },
    meter(used, "Disk space used", disk.state === "ok" ? "info" : DISK_TONES[disk.state]),
    `${bytes(disk.usableBytes)} free`);
}

/**
 * @param {any[]} brokers
 * @param {boolean} [isDetailed]
 * @returns {Content}
 */
export function brokerTable(brokers, isDetailed = false) {
  /** @type {import("../ui/table.js").Column[]} */
  const details = [
    ["Address", (broker) => h("span.mono", null, name(address(broker))), "nowrap"],
    ["Rack", (broker) => name(broker.rack)],
    ...RATE_COLUMNS,
  ];
  return table("Brokers", [
    ["Broker", ({ id }) => h("a", { href: href(["brokers", id]) }, `Broker ${id}`), "nowrap"],
    ["State", (broker) => h("div.badges", null, brokerBadges(broker))],
    ...(isDetailed ? details : []),
    ["Leaders", (broker) => count(broker.leaders), "number"],
    ["Replicas", (broker) => count(broker.replicas), "number"],
    ["Size", (broker) => bytes(broker.sizeBytes), "number"],
    ["Disks", ({ disks }) => (disks.length ? disks.map(diskUsage) : muted(UNKNOWN))],
  ], brokers, (broker) => broker.id);
}

/**
 * @param {Resource} cluster
 * @returns {Content}
 */
export function brokersPage(cluster) {
  const { sort, control } = sortOrder("id");
  const rate = (broker) => broker[RATE_FIELDS[sort]] ?? -1;
  return [
    pageHeader({ title: "Brokers", subtitle: "Open a broker for its traffic, disks and configuration, or to drain it." }),
    h("div.card", null,
      h("div.toolbar", null, control),
      whenLoaded(cluster, (data) => brokerTable([...data.brokers].sort((a, b) => rate(b) - rate(a)), true))),
  ];
}

function disksCard({ disks }) {
  if (!disks.length) return card("Disks", null, emptyState("No disk information", "The broker reports its disks while it is up."));
  return card("Disks", null, table("Disks", [
    ["Log directory", (disk) => h("span.mono", null, name(disk.path))],
    ["State", ({ state }) => badge(state === "ok" ? "OK" : words(state), DISK_TONES[state])],
    ["Capacity", (disk) => bytes(disk.totalBytes), "number"],
    ["Usage", diskUsage],
  ], disks, (disk) => disk.path));
}

function drainPlan({ partitions, bytes: size, moves }) {
  if (!partitions) return notice("info", "The broker has no replicas to move. Draining only cordons it.");
  return [
    facts([["Partitions to move", count(partitions)], ["Data to copy", bytes(size)]]),
    h("div.card.preview", null, table("Planned moves", [
      ["Topic", (move) => name(move.topic)],
      ["Partition", (move) => move.partition, "number"],
      ["New replicas", (move) => move.replicas.join(", ")],
      ["To copy", (move) => bytes(move.bytes), "number"],
    ], moves)),
    moves.length < partitions && h("p.hint", null, `The first ${moves.length} moves are shown.`),
  ];
}

function drainDialog(id) {
  const url = `brokers/${id}/drain`;
  const form = keep("drain", () => ({ rate: "" }));
  const plan = keep(url, () => {
    const resource = new Resource((signal) => request("POST", url, { body: { dryRun: true }, signal }));
    resource.intervalMs = 0;
    resource.reload();
    return resource;
  });
  const submit = async () => {
    const bytesPerSecond = form.rate === "" ? undefined : Math.ceil(Number(form.rate) * 2 ** 20);
    const { partitions } = await request("POST", url, { body: { dryRun: false, bytesPerSecond } });
    if (partitions) navigate(href(["reassignments"]), { replace: true });
    return `Cordoned broker ${id}, and started ${plural(partitions, "reassignment")}.`;
  };
  return dialog({ title: `Drain broker ${id}`, confirm: "Drain broker", submit, isDestructive: true, isWide: true, canSubmit: !!plan.data },
    h("p", null, "This cordons the broker and moves all its replicas to other brokers. Up to 1,000 partitions move at once."),
    field("Rate limit (MiB/s)", input(form, "rate", { type: "number", min: 0.001, max: 2 ** 20, step: "any", placeholder: "No limit" }),
      "Limits the drain's copies on each broker."),
    plan.data ? drainPlan(plan.data) : plan.error ? notice("danger", plan.error.message) : placeholder(plan));
}

function cordonDialog(id, brokers) {
  const others = brokers.filter((broker) => String(broker.id) !== id && !broker.cordoned).length;
  const submit = async () => {
    await request("PUT", `brokers/${id}/cordon`);
    return `Cordoned broker ${id}.`;
  };
  return dialog({ title: `Cordon broker ${id}`, confirm: "Cordon broker", submit },
    h("p", null, "The broker keeps its replicas, but receives no new ones until it is uncordoned."),
    notice("warning", `New topics and partitions with more than ${plural(others, "replica")} cannot be created meanwhile.`));
}

async function uncordon(id) {
  try {
    await request("DELETE", `brokers/${id}/cordon`);
    toast(`Uncordoned broker ${id}.`);
    reloadAll();
  } catch (error) {
    toast(error.message, "danger");
  }
}

/**
 * @param {string} id
 * @param {Resource} cluster
 * @returns {Content}
 */
export function brokerPage(id, cluster) {
  const broker = cluster.data?.brokers.find((candidate) => String(candidate.id) === id);
  const header = pageHeader({
    title: ["Broker ", name(id)],
    parent: ["Brokers", "#/brokers"],
    badges: broker && brokerBadges(broker),
    actions: broker && [
      broker.cordoned ? action("Uncordon", () => uncordon(id), { icon: "cordon" }) : opener("cordon", "Cordon", { icon: "cordon" }),
      opener("drain", "Drain", { icon: "exit", kind: "risky" }),
    ],
  });
  if (!cluster.data) return [header, h("div.card", null, placeholder(cluster))];
  if (!broker) return [header, notFoundState("No broker with this id is registered.")];
  return [
    header,
    staleNotice(cluster),
    stats([
      { label: "Address", value: h("span.small", null, name(address(broker))) },
      { label: "Rack", value: name(broker.rack) },
      { label: "Leaders", value: count(broker.leaders) },
      { label: "Replicas", value: count(broker.replicas) },
      { label: "Size", value: bytes(broker.sizeBytes) },
      { label: "Connections", value: count(broker.connections) },
    ]),
    tabs([
      { id: "status", label: "Status", isMetrics: true, view: () => [trafficCharts(broker.id), disksCard(broker)] },
      { id: "configuration", label: "Configuration", view: () => configList(`brokers/${id}/configs`) },
    ]),
    isOpen("cordon") && cordonDialog(id, cluster.data.brokers),
    isOpen("drain") && drainDialog(id),
  ];
}
