// @ts-check
// The actions on topics: create, alter, delete and produce.

import { request, topicUrl } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { count, plural } from "../lib/format.js";
import { load } from "../lib/resource.js";
import { href, navigate } from "../lib/router.js";
import { change, keep } from "../lib/view.js";
import { readableValue } from "../ui/configs.js";
import { dialog } from "../ui/dialog.js";
import { MAX_INT32, checkbox, field, input, integerInput, optionalNumber, pairEditor, select, textArea } from "../ui/forms.js";
import { notice } from "../ui/widgets.js";

/** @typedef {import("../lib/dom.js").Content} Content */

const DELETING_PROPERTIES = ["retention.ms", "retention.bytes", "cleanup.policy"];
/** @type {[string, string][]} */
const ENCODINGS = [["text", "Text"], ["base64", "Base64"], ["schema", "Schema"], ["null", "Null"]];

/** @returns {{name: string, value: string}[]} */
const noPairs = () => [];

/**
 * Changes a topic. If the API refuses because of a loss, the dialog shows why and offers to force exactly that change.
 * @param {string} topic
 * @param {object} body
 * @returns {{send: () => Promise<unknown>, consent: Content}}
 */
function topicChange(topic, body) {
  const state = keep(`topic-change:${JSON.stringify(body)}`, () => ({ isRefused: false, force: false }));
  const send = () => request("PATCH", topicUrl(topic), { body: { ...body, force: state.force } }).catch((error) => {
    if (["DELETES_RECORDS", "TOPIC_COMPACTED"].includes(error.code)) state.isRefused = true;
    throw error;
  });
  return { send, consent: state.isRefused && checkbox("Force the change", state, "force") };
}

/** @returns {Content} */
export function createTopicDialog() {
  const form = keep("create-topic", () => ({ name: "", partitions: "", replicationFactor: "", configs: noPairs() }));
  const submit = async () => {
    const body = {
      name: form.name,
      partitions: optionalNumber(form.partitions),
      replicationFactor: optionalNumber(form.replicationFactor),
      configs: Object.fromEntries(form.configs.map(({ name, value }) => [name.trim(), value])),
    };
    const topic = await request("POST", "topics", { body });
    navigate(href(["topics", topic.name]), { replace: true });
    return `Created topic ${topic.name} with ${plural(topic.partitions, "partition")}.`;
  };
  const placeholder = "Broker default";
  return dialog({ title: "Create topic", confirm: "Create topic", submit },
    field("Name", input(form, "name", { required: true, maxlength: 249 }), "Letters, digits, periods, underscores and hyphens."),
    h("div.fields", null,
      field("Partitions", integerInput(form, "partitions", { min: 1, max: MAX_INT32, placeholder })),
      field("Replication factor", integerInput(form, "replicationFactor", { min: 1, max: 32767, placeholder }))),
    pairEditor("Setting", form.configs, "retention.ms"));
}

/**
 * @param {any} topic
 * @returns {Content}
 */
export function addPartitionsDialog(topic) {
  const form = keep("add-partitions", () => ({ total: String(topic.partitions + 1) }));
  const partitions = Number(form.total);
  const { send, consent } = topicChange(topic.name, { partitions });
  const submit = async () => {
    await send();
    return `Topic ${topic.name} now has ${plural(partitions, "partition")}.`;
  };
  const total = integerInput(form, "total", { min: topic.partitions + 1, max: MAX_INT32, required: true });
  return dialog({ title: "Add partitions", confirm: "Add partitions", submit },
    field("New partition count", total, `The topic has ${plural(topic.partitions, "partition")}.`),
    notice("warning", "Partitions cannot be removed. Keys will map to different partitions, so the order of a key's records is not kept across the change."),
    consent);
}

/**
 * @param {string} topic
 * @param {string} property
 * @returns {Content}
 */
export function editConfigDialog(topic, property) {
  const configs = load(topicUrl(topic, "/configs"), { params: { limit: 1000 }, intervalMs: 0, owner: "dialog" });
  const config = configs.data?.items.find(({ name }) => name === property);
  if (!config) return configs.error && notice("danger", configs.error.message);

  const form = keep(`edit-config:${property}`, () => ({ value: config.value ?? "", usesDefault: false }));
  const { send, consent } = topicChange(topic, { configs: { [property]: form.usesDefault ? null : form.value } });
  const submit = async () => {
    await send();
    return form.usesDefault ? `Restored the default of ${property}.` : `Set ${property} to ${form.value}.`;
  };
  const onchange = (event) => change(form, { usesDefault: event.target.checked });
  return dialog({ title: `Edit ${property}`, confirm: "Save", submit },
    config.documentation && h("p", null, config.documentation),
    field("Value", input(form, "value", { class: "mono", disabled: form.usesDefault }), readableValue(property, form.value)),
    config.source === "topic"
      && h("label.check", null, h("input", { type: "checkbox", checked: form.usesDefault, onchange }), "Restore the default"),
    property === "remote.storage.enable" && config.value === "true"
      && notice("warning", "Turning tiering off permanently deletes the records that are only in remote storage."),
    DELETING_PROPERTIES.includes(property)
      && notice("warning", "This applies to existing records too. Those that the new value does not retain are deleted permanently."),
    consent);
}

/**
 * @param {any} topic
 * @returns {Content}
 */
export function deleteTopicDialog({ name, records }) {
  const form = keep("delete-topic", () => ({ name: "" }));
  const submit = async () => {
    await request("DELETE", topicUrl(name));
    navigate(href(["topics"]), { replace: true });
    return `Deleted topic ${name}.`;
  };
  const contents = records ? `all its records (up to ${count(records)})` : "all its records";
  return dialog({ title: "Delete topic", confirm: "Delete topic", submit, isDestructive: true, canSubmit: form.name === name },
    h("p", null, "This permanently deletes ", h("strong.name", null, name), ` and ${contents}.`),
    field("Type the topic's name to confirm", input(form, "name")));
}

const defaultSchema = () => ({ subject: "", version: "", message: "" });

function schemaFields(label, schema, topic) {
  const name = label.toLowerCase();
  return h("div.fields.three", { key: name },
    field(`${label} subject`, input(schema, "subject", { placeholder: `${topic}-${name}` }), `Write the ${name} as JSON.`),
    field(`${label} version`, integerInput(schema, "version", { min: 1, max: MAX_INT32, placeholder: "Latest" })),
    field(`${label} message type`, input(schema, "message", { placeholder: "The first" }), "Only for Protobuf."));
}

function encoded(name, text, encoding, { subject, version, message }) {
  if (encoding === "schema") {
    const schema = { subject: subject || undefined, version: Number(version) || undefined, message: message || undefined };
    return { [name]: text, [`${name}Schema`]: schema };
  }
  if (encoding === "base64") return { [`${name}Base64`]: text.replace(/\s/g, "") };
  return { [name]: encoding === "null" ? null : text };
}

/**
 * @param {any} topic
 * @returns {Content}
 */
export function produceDialog(topic) {
  const form = keep("produce", () => ({
    key: "", keyEncoding: "text", value: "", valueEncoding: "text", partition: "", headers: noPairs(),
    keySchema: defaultSchema(), valueSchema: defaultSchema(),
  }));
  const submit = async () => {
    const body = {
      ...encoded("key", form.key, form.key === "" ? "null" : form.keyEncoding, form.keySchema),
      ...encoded("value", form.value, form.valueEncoding, form.valueSchema),
      headers: form.headers,
      partition: optionalNumber(form.partition),
    };
    const [result] = (await request("POST", topicUrl(topic.name, "/records"), { body })).items;
    if (result.error) throw new Error(result.error.message);
    return `Produced to partition ${result.partition} at offset ${result.offset}.`;
  };
  const isTombstone = form.valueEncoding === "null";
  return dialog({ title: "Produce record", confirm: "Produce", submit, isWide: true },
    h("div.fields.uneven", null,
      field("Key", input(form, "key", { class: "mono", placeholder: "null" })),
      field("Key format", select(form, "keyEncoding", ENCODINGS.slice(0, -1)))),
    form.keyEncoding === "schema" && schemaFields("Key", form.keySchema, topic.name),
    h("div.fields.uneven", null,
      field("Value", textArea(form, "value", { rows: 7, disabled: isTombstone }),
        isTombstone && "A null value is a tombstone: in a compacted topic it deletes the key."),
      h("div.stack", null,
        field("Value format", select(form, "valueEncoding", ENCODINGS)),
        field("Partition", integerInput(form, "partition", { max: topic.partitions - 1, placeholder: "By key" })))),
    form.valueEncoding === "schema" && schemaFields("Value", form.valueSchema, topic.name),
    pairEditor("Header", form.headers, "Name"));
}
