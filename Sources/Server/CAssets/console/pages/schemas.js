// @ts-check
// The schema registry: its subjects, their versions, and the differences between those.

import { h } from "../lib/dom.js";
import { count, words } from "../lib/format.js";
import { load } from "../lib/resource.js";
import { href, param, setParams, withQuery } from "../lib/router.js";
import { field, select } from "../ui/forms.js";
import { payload } from "../ui/payload.js";
import { emptyState, placeholder, staleNotice, whenLoaded } from "../ui/states.js";
import { pagedList, table } from "../ui/table.js";
import { tabs } from "../ui/tabs.js";
import { badge, card, facts, name, notice, pageHeader, stats } from "../ui/widgets.js";

/** @typedef {import("../lib/dom.js").Content} Content */

const POLL_MS = 10_000;
const MAX_DIFF_LINES = 5000;
const FORMATS = { AVRO: "Avro", PROTOBUF: "Protobuf", JSON: "JSON Schema" };
const MODES = { READWRITE: "Read-write", READONLY: "Read-only", READONLY_OVERRIDE: "Read-only" };
const LINE_TAGS = { "+": "ins.good", "-": "del.danger", "@": "div.muted", " ": "div" };

/** @type {import("../ui/table.js").Column[]} */
const COLUMNS = [["Format", (schema) => FORMATS[schema.schemaType]], ["Id", (schema) => schema.id, "number"]];

const versionHref = ({ subject, version }) => href(["schemas", subject, "schema"], { version });

/**
 * @param {{subject: string, version: number}} schema
 * @returns {Content}
 */
export function schemaLink(schema) {
  return h("a", { href: versionHref(schema) }, name(schema.subject), `, version ${schema.version}`);
}

/** @returns {Content} */
export function subjectsPage() {
  return [
    pageHeader({ title: "Schemas", subtitle: "The registry's subjects, with their latest versions." }),
    pagedList({
      label: "Subjects",
      url: "subjects",
      search: "Filter subjects",
      columns: [
        ["Subject", ({ subject }) => h("a", { href: href(["schemas", subject, "schema"]) }, name(subject))],
        ...COLUMNS,
        ["Version", (schema) => schema.version, "number"],
      ],
      key: (schema) => schema.subject,
      empty: ["No subjects", ["A subject appears when a serializer or ", h("code", null, "needletail schema register"), " adds a schema."]],
      intervalMs: POLL_MS,
    }),
  ];
}

function versionChoice(label, parameter, selected, versions) {
  const oninput = ({ target }) => setParams({ [parameter]: target.value }, { replace: false });
  const choices = versions.map((version) => [String(version), String(version)]).reverse();
  return field(label, select({ version: String(selected) }, "version", choices, { oninput }));
}

function schemaText({ subject, version, versions, id, guid, schema, references }) {
  return [
    h("section.card", { "aria-label": "Selected version" },
      h("div.toolbar.filters", null, versionChoice("Version", "version", version, versions)),
      h("div.schema", null,
        facts([["Id", id], ["GUID", h("span.mono", null, guid)]]),
        payload(`${subject}-${version}`, "Schema", { text: schema, base64: null }, new Blob([schema]).size))),
    references.length > 0 && card("References", null,
      table("References", [["Name", (reference) => name(reference.name)], ["Schema", schemaLink]], references)),
  ];
}

function versionList({ subject, versions }) {
  return pagedList({
    label: "Versions",
    url: withQuery("subjects/versions", { subject }),
    columns: [
      ["Version", (schema) => h("a", { href: versionHref(schema) }, `Version ${schema.version}`)],
      ["Changes", ({ version }) => version > versions[0]
        && h("a", { href: href(["schemas", subject, "differences"], { to: version }) }, "Compare with previous")],
      ...COLUMNS,
    ],
    key: (schema) => schema.version,
    empty: ["No versions", "The subject was deleted."],
    intervalMs: POLL_MS,
  });
}

function diffLines({ hunks }) {
  if (!hunks.length) return emptyState("No differences", "Both versions have the same text and references.");
  const lines = hunks.flatMap((hunk) => [hunk.header, ...hunk.lines]);
  return [
    lines.length > MAX_DIFF_LINES
      && notice("info", [`The first ${count(MAX_DIFF_LINES)} lines are shown. `, h("code", null, "needletail schema diff"), " prints all."]),
    h("div.diff.mono", null, lines.slice(0, MAX_DIFF_LINES).map((line) => h(LINE_TAGS[line[0]], null, line))),
  ];
}

function differences({ subject, versions }) {
  if (versions.length < 2) return h("div.card", null, emptyState("Nothing to compare", "The subject has only one version."));
  const to = Number(param("to")) || versions.at(-1);
  const from = Number(param("from")) || (versions.filter((version) => version < to).at(-1) ?? to);
  return h("section.card", { "aria-label": "Differences" },
    h("div.toolbar.filters", null, versionChoice("From version", "from", from, versions), versionChoice("To version", "to", to, versions)),
    whenLoaded(load(withQuery("subjects/diff", { subject, from, to }), { intervalMs: 0 }), diffLines));
}

/**
 * @param {string} subject
 * @returns {Content}
 */
export function subjectPage(subject) {
  const resource = load(withQuery("subjects/schema", { subject }), { params: { version: param("version") }, intervalMs: POLL_MS });
  const schema = resource.data;
  const badges = schema?.deleted && badge("Deleted version", "warning");
  const header = pageHeader({ title: name(subject), parent: ["Schemas", href(["schemas"])], badges });
  if (!schema) return [header, h("div.card", null, placeholder(resource))];
  return [
    header,
    staleNotice(resource),
    stats([
      { label: "Format", value: FORMATS[schema.schemaType] },
      { label: "Versions", value: count(schema.versions.length) },
      { label: "Compatibility", value: words(schema.compatibility) },
      { label: "Mode", value: MODES[schema.mode] ?? words(schema.mode) },
    ]),
    tabs([
      { id: "schema", label: "Schema", view: () => schemaText(schema) },
      { id: "versions", label: "Versions", view: () => versionList(schema) },
      { id: "differences", label: "Differences", view: () => differences(schema) },
    ]),
  ];
}
