// @ts-check
// The clients that are connected to any broker.

import { h } from "../lib/dom.js";
import { UNKNOWN, bytes, count, duration, milliseconds, plural } from "../lib/format.js";
import { pagedList } from "../ui/table.js";
import { muted, name, notice, pageHeader } from "../ui/widgets.js";

/** @typedef {import("../lib/dom.js").Content} Content */

function withDetail(main, detail) {
  return [h("div", null, main), " ", detail && h("div.muted", null, detail)];
}

function latency({ latencyAvgMs, latencyMaxMs }) {
  return withDetail(milliseconds(latencyAvgMs), latencyMaxMs !== null && `max ${milliseconds(latencyMaxMs)}`);
}

function omissions({ missingBrokers, omittedConnections }) {
  return [
    missingBrokers.length > 0
      && notice("warning", `The clients of broker ${missingBrokers.join(", ")} are missing: it did not respond, or the upgrade is not finalized.`),
    omittedConnections > 0 && notice("warning", `Too many clients; omitted ${plural(omittedConnections, "connection")}.`),
  ];
}

/** @returns {Content} */
export function clientsPage() {
  return [
    pageHeader({ title: "Clients", subtitle: "Totals of the open connections. Clients with a metrics subscription report their latency." }),
    pagedList({
      label: "Clients",
      url: "clients",
      search: "Filter clients",
      note: omissions,
      columns: [
        ["Client id", (row) => h("span.strong", null, name(row.clientId))],
        ["Principal", (row) => withDetail(name(row.principal), row.host), "nowrap"],
        ["Software", (row) => withDetail(name(row.softwareName), row.softwareVersion && name(row.softwareVersion))],
        ["Connections", (row) => withDetail(count(row.connections), duration(row.connectedMs / 1000)), "number"],
        ["Sent", (row) => bytes(row.requestBytes), "number"],
        ["Received", (row) => bytes(row.responseBytes), "number"],
        ["Errors", (row) => h("span", { title: row.lastError && `Last: ${row.lastError}` }, count(row.errors)), "number"],
        ["Throttled", (row) => (row.throttledMs ? milliseconds(row.throttledMs) : muted(UNKNOWN)), "number"],
        ["Latency", latency, "number"],
      ],
      key: (row) => JSON.stringify([row.clientId, row.principal, row.host, row.softwareName, row.softwareVersion]),
      empty: ["No clients", "A client appears with its first request."],
    }),
  ];
}
