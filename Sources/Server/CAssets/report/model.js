// @ts-check
// Turns the embedded results into subjects: the columns of the tables and the colors of the plots.
"use strict";

/**
 * @typedef {{of?: string, count?: number} & Record<string, any>} Latency Milliseconds by percentile, such as p99.
 * @typedef {Record<"p50" | "p99" | "max", (number | null)[]>} LatencySeries
 *
 * @typedef {object} Series One element per interval.
 * @property {number[]} seconds The end of each interval.
 * @property {number[]} [records]
 * @property {number[]} [operations]
 * @property {number[]} [bytes]
 * @property {number[]} [backlog]
 * @property {number[]} failed
 * @property {any} [latencyMs]
 *
 * @typedef {{kind: string, label?: string | null, options?: Record<string, unknown>, series?: Series}
 *   & Record<string, any>} Result What `--json` writes.
 * @typedef {{name: string | null, file: string | null, result: Result}} Entry
 * @typedef {{title: string | null, version: string, entries: Entry[]}} ReportData
 *
 * @typedef {object} Subject A single run, or one side of a comparison.
 * @property {string} name
 * @property {number} index
 * @property {Result[]} runs The measured rounds, in order.
 * @property {Result[]} warmups
 * @property {Result} typical The run with the median throughput.
 * @property {Result | null} comparison
 *
 * @typedef {object} LatencyView
 * @property {Latency | undefined} summary
 * @property {LatencySeries | undefined} series
 * @property {{percentile: number[], ms: number[]} | undefined} distribution
 */

const PERCENTILES = ["p50", "p90", "p99", "p99.9", "p99.99"];

/** @param {Result} run */
const isZnode = (run) => run.kind === "znode";

/** @param {Result} run @returns {number} Records or operations per second. */
const rateOf = (run) => (isZnode(run) ? run.operationsPerSecond : run.recordsPerSecond);

/** @param {Result} run @returns {number} */
const failedOf = (run) => run.failedRecords ?? run.failed ?? 0;

/** @param {Subject} subject */
const allRuns = (subject) => [...subject.warmups, ...subject.runs];

/** @template T @param {T[]} values */
const distinct = (values) => [...new Set(values)];

/** @param {number[]} values */
const sum = (values) => values.reduce((total, value) => total + value, 0);

/** @param {Subject[]} subjects */
const unitOf = (subjects) =>
  distinct(subjects.map((subject) => (isZnode(subject.typical) ? "operations" : "records"))).join(" or ");

/**
 * The znode operations that have latencies, or "" for the one latency of a Kafka workload.
 * @param {Subject} subject
 */
function operationsOf(subject) {
  if (!isZnode(subject.typical)) return [""];
  return distinct(subject.runs.flatMap((run) => Object.keys(run.latencyMs ?? {}))).sort();
}

/** @param {Result} run @param {string} operation @returns {LatencyView} */
function latencyOf(run, operation) {
  /** @param {any} field */
  const pick = (field) => {
    if (!isZnode(run)) return operation === "" ? (field ?? undefined) : undefined;
    return new Map(Object.entries(field ?? {})).get(operation) ?? undefined;
  };
  return {
    summary: pick(run.latencyMs),
    series: pick(run.series?.latencyMs),
    distribution: pick(run.latencyDistribution),
  };
}

/**
 * The median, and half the range relative to it, as `bench compare` prints them.
 * @param {unknown[]} values
 * @returns {{median: number, spread: number | null} | null} Null if there is no number.
 */
function summarize(values) {
  const sorted = /** @type {number[]} */ (values.filter(Number.isFinite)).sort((a, b) => a - b);
  const count = sorted.length;
  if (count === 0) return null;
  const median = (sorted[(count - 1) >> 1] + sorted[count >> 1]) / 2;
  return { median, spread: count > 1 && median > 0 ? (sorted[count - 1] - sorted[0]) / 2 / median : null };
}

/** @param {Entry[]} entries @returns {string[]} A different name for each entry. */
function entryNames(entries) {
  const stems = entries.map(({ file }) => file?.replace(/^.*\/|\.jsonl?$/g, ""));
  const short = entries.map(({ name, result }, index) => name || result.label || stems[index] || result.kind);
  const long = short.map((name, index) => {
    const { file } = entries[index];
    const isAmbiguous = entries.some((other, at) => short[at] === name && other.file !== file);
    if (!file || !isAmbiguous) return name;
    return name === stems[index] ? file : `${name} (${file})`;
  });
  return long.map((name, index) => (long.indexOf(name) === long.lastIndexOf(name) ? name : `${name} #${index + 1}`));
}

/** @param {Entry[]} entries @returns {Subject[]} */
function makeSubjects(entries) {
  const names = entryNames(entries);
  const subjects = entries.flatMap(({ result }, index) => {
    if (result.kind !== "compare") return [{ name: names[index], runs: [result], warmups: [], comparison: null }];
    /** @type {{side: string, round: number, warmup: boolean, result: Result}[]} */
    const runs = [...result.runs].sort((a, b) => a.round - b.round);
    return result.sides.map((/** @type {{name: string}} */ { name }) => ({
      name: entries.length > 1 ? `${names[index]}: ${name}` : name,
      runs: runs.filter((run) => run.side === name && !run.warmup).map((run) => run.result),
      warmups: runs.filter((run) => run.side === name && run.warmup).map((run) => run.result),
      comparison: result,
    }));
  });
  return subjects.map((subject, index) => {
    const byRate = [...subject.runs].sort((a, b) => rateOf(a) - rateOf(b));
    return { ...subject, index, typical: byRate[(byRate.length - 1) >> 1] };
  });
}
