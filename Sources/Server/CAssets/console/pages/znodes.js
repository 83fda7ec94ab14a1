// @ts-check
// The znode tree, and the data, metadata and children of the selected znode.

import { fieldOf } from "../lib/bytes.js";
import { h } from "../lib/dom.js";
import { bytes, count, dateTime } from "../lib/format.js";
import { load } from "../lib/resource.js";
import { href, param } from "../lib/router.js";
import { keep, redraw } from "../lib/view.js";
import { icon } from "../ui/icons.js";
import { payload } from "../ui/payload.js";
import { whenLoaded } from "../ui/states.js";
import { pagedList } from "../ui/table.js";
import { badge, facts, muted, name, pageHeader } from "../ui/widgets.js";

const INTERVAL_MS = 5000;
const MAX_TREE_CHILDREN = 100;
// Each open branch is polled, so a very deep path opens only its top.
const MAX_OPENED_DEPTH = 12;

const znodeUrl = (suffix, path) => `znodes${suffix}?path=${encodeURIComponent(path)}`;
const childPath = (parent, child) => `${parent === "/" ? "" : parent}/${child}`;
const linkTo = (path) => href(["znodes"], { path });

/** The path of each znode from the root's child down to `path`. */
function lineage(path) {
  const names = path.split("/").filter(Boolean);
  return names.map((_, index) => `/${names.slice(0, index + 1).join("/")}`);
}

function branch(path, tree) {
  const { data, error } = load(znodeUrl("/children", path), { params: { limit: MAX_TREE_CHILDREN }, intervalMs: INTERVAL_MS, owner: "tree" });
  if (!data) return h("ul", null, h("li.hint", { title: error?.message }, error ? (error.status === 403 ? "Permission denied" : "Cannot load") : "Loading…"));
  return h("ul", null,
    data.items.map((child) => treeItem(childPath(path, child.name), child.name, child.children > 0, tree)),
    data.next !== null && h("li.hint", null, h("a", { href: linkTo(path) }, `${count(data.total - data.items.length)} more`)));
}

function treeItem(path, label, hasChildren, tree) {
  const isOpen = hasChildren && tree.open.has(path);
  const onclick = () => {
    if (!tree.open.delete(path)) tree.open.add(path);
    redraw();
  };
  return h("li", { key: path },
    h("div.tree-row", null,
      hasChildren
        ? h("button.disclosure", { type: "button", "aria-expanded": isOpen, "aria-label": `Children of ${path}`, onclick }, icon("right"))
        : h("span.disclosure"),
      h("a", { href: linkTo(path), title: label, "aria-current": path === tree.selected ? "page" : null }, name(label))),
    isOpen && branch(path, tree));
}

function treeCard(path) {
  const tree = keep("znode-tree", () => ({ open: new Set(["/"]), selected: "" }));
  if (tree.selected !== path) for (const ancestor of lineage(path).slice(0, MAX_OPENED_DEPTH)) tree.open.add(ancestor);
  tree.selected = path;
  return h("nav.card.tree", { "aria-label": "Znode tree" }, h("ul", null, treeItem("/", "/", true, tree)));
}

function breadcrumbs(path) {
  return h("h2.mono.plain-links", null,
    h("a", { href: linkTo("/"), "aria-label": "Root" }, "/"),
    lineage(path).map((ancestor, index) =>
      [index > 0 && "/", h("a", { href: linkTo(ancestor) }, name(ancestor.slice(ancestor.lastIndexOf("/") + 1)))]));
}

function details(znode) {
  const entry = ({ scheme, id, permissions }) => h("div", null, h("span.mono", null, name(`${scheme}:${id}`)), " ", muted(permissions));
  return h("div.card-body.stack", null,
    facts([
      ["Created", dateTime(znode.createdAt || null)],
      ["Modified", dateTime(znode.modifiedAt || null)],
      ["Data version", znode.version],
      ["Children version", znode.childrenVersion],
      ["Ephemeral owner", name(znode.ephemeralOwner)],
      ["ACL", znode.acl.map(entry)],
    ]),
    payload(`znode${znode.path}`, "Data", fieldOf(znode, "data"), znode.dataSize));
}

/** @returns {import("../lib/dom.js").Content} */
export function znodesPage() {
  const path = param("path") || "/";
  const znode = load(znodeUrl("", path), { intervalMs: INTERVAL_MS });
  return [
    pageHeader({ title: "Znodes", subtitle: "The data of ZooKeeper clients, read as world:anyone." }),
    h("div.explorer", null,
      treeCard(path),
      h("div.stack", { key: path },
        h("section.card", { "aria-label": "Znode" },
          h("header.card-header", null, breadcrumbs(path), znode.data?.ephemeralOwner && badge("Ephemeral", "info")),
          whenLoaded(znode, details)),
        znode.data && pagedList({
          label: "Children",
          url: znodeUrl("/children", path),
          intervalMs: INTERVAL_MS,
          search: "Filter children",
          columns: [
            ["Child", (child) => [
              h("a", { href: linkTo(childPath(path, child.name)) }, name(child.name)),
              child.ephemeral && [" ", badge("Ephemeral", "info")],
            ]],
            ["Children", (child) => count(child.children), "number"],
            ["Size", (child) => bytes(child.dataSize), "number"],
          ],
          key: (child) => child.name,
          empty: ["No children", null],
        }))),
  ];
}
