// @ts-check
// The list of consumer groups.

import { h } from "../lib/dom.js";
import { UNKNOWN, count, duration, words } from "../lib/format.js";
import { href } from "../lib/router.js";
import { pagedList } from "../ui/table.js";
import { badge, muted, name, pageHeader, topicLink } from "../ui/widgets.js";

/** @typedef {import("../lib/dom.js").Content} Content */

const MAX_TOPICS = 3;
const STATE_TONES = { Stable: "good", Empty: "neutral", Dead: "neutral" };

/**
 * @param {any} group
 * @returns {Content}
 */
export function groupState({ state, type, waiting }) {
  // Kafka calls a group without members Empty, which would read as a queue without tasks.
  if (state === "Empty" && type === "share") return badge("No workers", waiting > 0 ? "warning" : "neutral");
  return state === null ? muted(UNKNOWN) : badge(words(state), STATE_TONES[words(state)] ?? "warning");
}

/**
 * @param {{topics: string[]}} group
 * @returns {Content}
 */
export function topicLinks({ topics }) {
  if (!topics.length) return muted(UNKNOWN);
  const links = topics.slice(0, MAX_TOPICS).map((topic, index) => [index > 0 && ", ", topicLink(topic)]);
  return h("span.plain-links", null, links, topics.length > MAX_TOPICS && muted(` and ${count(topics.length - MAX_TOPICS)} more`));
}

/**
 * @param {string} [topic] Only the groups of this topic.
 * @returns {Content}
 */
export function groupList(topic) {
  return pagedList({
    label: "Consumer groups",
    url: "groups",
    params: { topic },
    search: "Filter groups",
    columns: [
      ["Group", ({ id, type }) => h("a", { href: href(type === "share" ? ["queues", id, "partitions"] : ["groups", id, "offsets"]) }, name(id))],
      ["State", groupState],
      ["Protocol", (group) => name(group.type && words(group.type))],
      ["Topics", topicLinks],
      ["Members", (group) => count(group.members), "number"],
      ["Lag", (group) => count(group.lagRecords), "number"],
      ["Time lag", (group) => duration(group.lagSeconds), "number"],
    ],
    key: (group) => group.id,
    empty: ["No consumer groups", `A group appears when a consumer ${topic ? "of this topic " : ""}joins it or commits an offset.`],
  });
}

/** @returns {Content} */
export function groupsPage() {
  return [pageHeader({ title: "Consumer groups", subtitle: "Time lag is the age of the oldest unread record." }), groupList()];
}
