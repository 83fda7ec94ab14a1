// @ts-check
// The headline figures, and the tables of results, errors and settings.
"use strict";

/**
 * @typedef {object} Metric
 * @property {string} title
 * @property {string} unit
 * @property {string} key Its name in the `metrics` of a comparison.
 * @property {(run: Result) => unknown} value
 * @property {boolean} [isCount] A size of the run, which is not compared.
 */

/** @param {Subject[]} subjects @returns {Metric[]} */
function metricsOf(subjects) {
  /** @param {string} title @param {string} unit @param {string} key @returns {Metric} */
  const field = (title, unit, key) => ({
    title, unit, key,
    value: (run) => key.split(".").reduce((/** @type {any} */ value, name) => value?.[name], run),
  });
  const latencies = distinct(subjects.flatMap(operationsOf)).flatMap((operation) =>
    ["mean", ...PERCENTILES, "max"].map((name) => ({
      title: operation ? `Latency ${name}, ${operation}` : `Latency ${name}`,
      unit: "ms",
      key: ["latencyMs", operation, name].filter(Boolean).join("."),
      value: (/** @type {Result} */ run) => latencyOf(run, operation).summary?.[name],
    })),
  );
  return [
    field("Capacity", "records/s", "capacity.recordsPerSecond"),
    field("Throughput", "MB/s", "mbPerSecond"),
    field("Throughput", "records/s", "recordsPerSecond"),
    field("Throughput", "operations/s", "operationsPerSecond"),
    ...latencies,
    field("Backlog drained in", "s", "backlog.drainSeconds"),
    field("Broker CPU", "s/GB", "broker.cpuSecondsPerGB"),
    field("Broker CPU", "s/million records", "broker.cpuSecondsPerMillionRecords"),
    field("Broker CPU", "s/million operations", "broker.cpuSecondsPerMillionOperations"),
    field("Broker memory", "MB", "broker.residentMB"),
    field("Client CPU", "s/GB", "own.cpuSecondsPerGB"),
    field("Client CPU", "s/million operations", "own.cpuSecondsPerMillionOperations"),
    { ...field("Measured time", "s", "seconds"), isCount: true },
    { ...field("Records", "", "records"), isCount: true },
    { ...field("Operations", "", "operations"), isCount: true },
    ...["scheduled", "acknowledged", "unfinished", "lost", "unread", "repeated", "reordered"].map((name) =>
      ({ ...field(`Whole run: ${name}`, "", `books.${name}`), isCount: true })),
  ].filter((metric) => subjects.some((subject) => summarize(subject.runs.map(metric.value))));
}

/** @param {Subject} subject */
const totalFailed = (subject) => sum(allRuns(subject).map(failedOf));

/** @param {Subject} subject */
function headlines(subject) {
  /** @param {string} title @param {string} value @param {string} unit */
  const card = (title, value, unit) =>
    element("div", { class: "card" },
      element("dt", {}, title), element("dd", {}, `${value} `, element("small", {}, unit)));
  const cards = metricsOf([subject])
    .filter((metric) => /PerSecond$|\.p(50|99)$/.test(metric.key))
    .map(({ title, value, unit }) => card(title, formatNumber(summarize(subject.runs.map(value))?.median ?? 0), unit));
  return element("dl", { class: "headlines" },
    ...cards, card("Failed", fixed(totalFailed(subject), 0), unitOf([subject])));
}

/** @param {string} style @param {string} corner @param {Subject[]} subjects @param {string[]} more @param {Node[]} rows */
function table(style, corner, subjects, more, rows) {
  /** @param {...(Node | string)} content */
  const heading = (...content) => element("th", { scope: "col" }, ...content);
  const names = subjects.map((subject) =>
    element("th", { scope: "col", class: "subject" },
      ...(subjects.length > 1 ? [swatch(subject.index, dashOf(subject))] : []), subject.name));
  const head = element("tr", {}, heading(corner), ...names, ...more.map((title) => heading(title)));
  return element("div", { class: "card table" },
    element("table", { class: style }, element("thead", {}, head), element("tbody", {}, ...rows)));
}

/** @param {string} style @param {string} title @param {string} unit @param {(Node | string)[][]} cells */
const tableRow = (style, title, unit, cells) =>
  element("tr", { class: style },
    element("th", { scope: "row" }, title, ...(unit ? [" ", element("small", {}, unit)] : [])),
    ...cells.map((content) => element("td", {}, ...content)));

/** @param {Subject[]} subjects */
function resultsSection(subjects) {
  const { comparison } = subjects[0];
  const isPaired = subjects.length === 2 && comparison !== null && comparison === subjects[1].comparison;
  const hasRounds = subjects.some((subject) => subject.runs.length > 1);
  const hasBaseline = subjects.length > 1 && !isPaired;
  /** @param {string} value @param {string} [spread] @param {string} [ratio] */
  const cell = (value, spread = "", ratio = "") => [
    value,
    ...(hasRounds ? [element("small", {}, spread)] : []),
    ...(hasBaseline ? [element("small", {}, ratio)] : []),
  ];

  const metrics = metricsOf(subjects).filter(({ key, isCount }) => !isPaired || isCount || comparison.metrics?.[key]);
  const rows = metrics.map((metric) => {
    const summaries = subjects.map((subject) => summarize(subject.runs.map(metric.value)));
    const baseline = metric.isCount ? 0 : summaries[0]?.median;
    const cells = summaries.map((summary, index) =>
      summary === null ? cell(MISSING) : cell(
        metric.unit ? formatNumber(summary.median) : fixed(summary.median, 0),
        summary.spread === null ? "" : `±${fixed(summary.spread * 100, 0)}%`,
        index > 0 && baseline ? `${fixed(summary.median / baseline, 2)}×` : ""));
    if (isPaired) {
      const { ratio, better } = comparison.metrics?.[metric.key] ?? {};
      cells.push(
        ratio ? [`${fixed(ratio.median, 2)}×`] : [],
        ratio ? [`${fixed(ratio.min, 2)} to ${fixed(ratio.max, 2)}`] : [],
        ratio ? [String(better ?? MISSING)] : []);
    }
    return tableRow("", metric.title, metric.unit, cells);
  });
  const more = isPaired ? [`${subjects[1].name} / ${subjects[0].name}`, "Range", "Better"] : [];
  const failures = subjects.map(totalFailed);
  rows.push(tableRow(sum(failures) > 0 ? "failed" : "", "Failed", unitOf(subjects),
    [...failures.map((count) => cell(fixed(count, 0))), ...more.map(() => [])]));

  const notes = [
    hasRounds && "Figures are medians of the rounds, ± half their range. Failures are totals, with the warm-up.",
    isPaired && "Ratios are taken within each round. A side is better only if it won every round, of at least three.",
    hasBaseline && `× is the ratio to ${subjects[0].name}.`,
  ].filter(Boolean);
  const style = subjects.length > 4 ? "stacked" : `annotations-${Number(hasRounds) + Number(hasBaseline)}`;
  return section("results", "Results", table(style, "Figure", subjects, more, rows), note(notes.join(" ")));
}

/** @param {Subject[]} subjects @returns {Node[]} */
function errorsSection(subjects) {
  const counts = subjects.map((subject) => allRuns(subject).flatMap((run) => Object.entries(run.errors ?? {})));
  const rows = distinct(counts.flat().map(([message]) => message)).sort().map((message) =>
    tableRow("", message, "", counts.map((pairs) =>
      [fixed(sum(pairs.filter(([other]) => other === message).map(([, count]) => Number(count))), 0)])));
  return rows.length > 0 ? [section("errors", "Errors", table("", "Error", subjects, [], rows))] : [];
}

/** Options in the order shown, with their units. Others follow under their JSON names. */
const SETTING_TITLES = new Map(Object.entries({
  bootstrap: "Bootstrap servers", zookeeper: "ZooKeeper servers", securityProtocol: "Security protocol",
  topics: "Topics", partitions: "Partitions of a created topic", topicConfig: "Topic configuration",
  producers: "Producers", rate: "Target rate", recordSize: "Record size|bytes", payload: "Payload",
  keys: "Distinct keys", acks: "Acks", idempotent: "Idempotent", likeClient: "Like the Java producer",
  batchBytes: "Batch size|bytes", lingerMs: "Linger|ms", compression: "Compression",
  workload: "Operations", clients: "Clients", inFlight: "Requests in flight", size: "Znode size|bytes",
  nodes: "Znodes per client", path: "Parent znode",
  consumers: "Consumers", fetchBytes: "Fetch size|bytes", partitionBytes: "Fetch size per partition|bytes",
  fetchMinBytes: "Minimum fetch size|bytes", fetchWaitMs: "Fetch wait|ms", verify: "Verify checksums",
  name: "Workload name", driver: "Driver", replicationFactor: "Replication factor", generators: "Generators",
  producersPerTopic: "Producers per topic", keyDistributor: "Keys", bufferBytes: "Producer buffer|bytes",
  subscriptionsPerTopic: "Groups per topic", consumersPerSubscription: "Consumers per group",
  groupProtocol: "Group protocol", commit: "Commits", backlogRecords: "Backlog records", durationSeconds: "Duration|s",
  warmupSeconds: "Warm-up|s",
  scenario: "Scenario", rounds: "Rounds", warmupRounds: "Warm-up rounds", sync: "Sync before each run",
}));

/** @param {unknown} value @returns {string} */
function formatSetting(value) {
  if (value === undefined) return MISSING;
  if (value === null) return "none";
  if (Array.isArray(value)) return value.map(formatSetting).join(", ") || "none";
  if (typeof value === "boolean") return value ? "yes" : "no";
  if (typeof value === "number") return value.toLocaleString("en-US");
  if (typeof value !== "string") return JSON.stringify(value);
  return value.replace(/^\d+\.\d+(?= \w+\/s$)/, (rate) => formatSetting(Number(rate)));
}

/** @param {Subject[]} subjects */
function settingsSection(subjects) {
  const options = subjects.map(({ typical, comparison }) =>
    new Map(Object.entries({ ...typical.options, ...comparison?.options })));
  const names = distinct([...SETTING_TITLES.keys(), ...options.flatMap((map) => [...map.keys()])]);
  /** @param {string} heading @param {unknown[]} values @param {boolean} isCompared */
  const row = (heading, values, isCompared = true) => {
    if (values.every((value) => value === undefined)) return [];
    const [, title, unit] = /^(.*?)(?:\|(bytes|ms|s))?$/s.exec(heading) ?? [];
    const differs = isCompared && distinct(values.filter((value) => value !== undefined).map(formatSetting)).length > 1;
    return [tableRow(differs ? "differs" : "", title, unit, values.map((value) => [formatSetting(value)]))];
  };
  const rows = [
    ...row("Workload", subjects.map((subject) => subject.typical.kind)),
    ...row("Started", subjects.map((subject) => formatTime(subject.runs[0].startedAtMs)), false),
    // The default path has a process id in it.
    ...names.flatMap((name) => row(SETTING_TITLES.get(name) ?? name, options.map((map) => map.get(name)), name !== "path")),
  ];
  const hasDifference = rows.some((node) => node.className === "differs");
  return section("settings", "Settings", table("text", "Setting", subjects, [], rows),
    note(hasDifference ? "Settings that differ are highlighted." : ""));
}
