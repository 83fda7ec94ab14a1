// @ts-check
// Users, ACLs and quotas.

import { h } from "../lib/dom.js";
import { byteRate, count, words } from "../lib/format.js";
import { pagedList } from "../ui/table.js";
import { badge, muted, name, notice, pageHeader } from "../ui/widgets.js";

/** @typedef {import("../lib/dom.js").Content} Content */

const ENTITY_TYPES = { user: "User", "client-id": "Client id", ip: "IP address" };
const QUOTA_FORMATS = {
  producer_byte_rate: byteRate,
  consumer_byte_rate: byteRate,
  request_percentage: (value) => `${value}%`,
  controller_mutation_rate: (value) => `${value} partitions/s`,
  connection_creation_rate: (value) => `${value} connections/s`,
};

const changeWith = (command) => ["Change them with ", h("code", null, `needletail ${command}`), " or any Kafka admin client."];

/** @returns {Content} */
export function usersPage() {
  const credential = ({ mechanism, iterations }) => h("div", null, badge(mechanism), " ", muted(`${count(iterations)} iterations`));
  return [
    pageHeader({ title: "Users", subtitle: ["Users with SCRAM credentials. ", changeWith("user")] }),
    pagedList({
      label: "Users",
      url: "users",
      intervalMs: 5000,
      search: "Filter users",
      columns: [
        ["Name", (user) => h("span.strong", null, name(user.name)), "third"],
        ["Credentials", (user) => h("div.row.spacious", null, user.credentials.map(credential))],
      ],
      key: (user) => user.name,
      empty: ["No SCRAM users", "Users of PLAIN, OAuth and client certificates are not stored in the cluster."],
    }),
  ];
}

/** @returns {Content} */
export function aclsPage() {
  return [
    pageHeader({ title: "ACLs", subtitle: ["A denial overrides any permission. ", changeWith("acl")] }),
    pagedList({
      label: "ACLs",
      url: "acls",
      intervalMs: 5000,
      search: "Filter ACLs",
      note: ({ enforced }) => !enforced && notice("warning", [
        "ACLs are not enforced, because the broker has no authorizer. Set ", h("code", null, "authorizer.class.name"), " to enforce them.",
      ]),
      columns: [
        ["Principal", (acl) => h("span.strong", null, name(acl.principal))],
        ["Permission", ({ permission }) => badge(words(permission), words(permission) === "Allow" ? "good" : "danger")],
        ["Operation", (acl) => words(acl.operation)],
        ["Resource type", (acl) => words(acl.resourceType)],
        ["Resource name", (acl) => h("span.mono", null, name(acl.resourceName))],
        ["Pattern", (acl) => words(acl.patternType)],
        ["Host", (acl) => h("span.mono", null, name(acl.host))],
      ],
      key: (acl) => JSON.stringify(acl),
      empty: ["No ACLs", "An ACL allows or denies a principal an operation on a resource."],
    }),
  ];
}

/** @returns {Content} */
export function quotasPage() {
  const part = (entity) => h("div", null,
    muted(ENTITY_TYPES[entity.type] ?? entity.type), " ",
    entity.name === null ? badge("Default") : h("span.strong", null, name(entity.name)));
  const limit = ([property, value]) => h("div", null,
    h("span.mono.muted", null, property), " ",
    h("span.strong", { title: value }, (QUOTA_FORMATS[property] ?? String)(value)));
  return [
    pageHeader({ title: "Quotas", subtitle: ["Limits apply on each broker separately. ", changeWith("quota")] }),
    pagedList({
      label: "Quotas",
      url: "quotas",
      intervalMs: 5000,
      search: "Filter quotas",
      columns: [
        ["Applies to", (quota) => quota.entity.map(part), "third"],
        ["Limits", (quota) => Object.entries(quota.values).map(limit)],
      ],
      key: (quota) => JSON.stringify(quota.entity),
      empty: ["No quotas", "Clients are not throttled."],
    }),
  ];
}
