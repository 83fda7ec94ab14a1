// @ts-check
// What the plots show. charts.js draws them.
"use strict";

/**
 * @typedef {{x: number, y: number | null, caption: string}} Point
 * @typedef {{name: string, color: number, dash: number}} LineStyle Lines of one name share a legend entry.
 * @typedef {LineStyle & {points: Point[], isFaint?: boolean, hasMarkers?: boolean}} Line
 *
 * @typedef {object} Plot
 * @property {string} id
 * @property {string} title
 * @property {"time" | "percentile" | "round" | "run" | "rate"} axis A plot by run has a bar for each line.
 * @property {string} unit
 * @property {Line[]} lines
 */

/** @param {Subject} subject @returns {LineStyle} */
const styleOf = (subject) => ({ name: subject.name, color: subject.index, dash: dashOf(subject) });

/** @param {Plot[]} plots Those without data are dropped. */
const withData = (plots) =>
  plots
    .map((plot) => ({ ...plot, lines: plot.lines.filter((line) => line.points.some((point) => point.y !== null)) }))
    .filter((plot) => plot.lines.length > 0);

/**
 * A point at the end of each interval.
 * @param {Result} run
 * @param {(number | null)[] | undefined} values
 * @param {number} [divisor] Makes the values rates per second, in this unit.
 * @returns {Point[]}
 */
function overTime(run, values, divisor) {
  if (!run.series || !values) return [];
  return run.series.seconds.map((x, index, ends) => {
    const [start, value] = [ends[index - 1] ?? 0, values[index]];
    const y = divisor && value !== null ? value / divisor / (x - start) : value;
    return { x, y, caption: `${fixed(start, 2)} to ${fixed(x, 2)} s` };
  });
}

/** @param {Subject} subject @param {(run: Result) => number | undefined} value @returns {Point[]} */
const byRound = (subject, value) =>
  subject.runs.length < 2 ? [] :
    subject.runs.map((run, index) => ({ x: index + 1, y: value(run) ?? null, caption: `Round ${index + 1}` }));

/**
 * The x of a percentile is its number of nines, which spreads out the tail.
 * @param {LatencyView} latency
 */
function byPercentile({ summary, distribution }) {
  const pairs = distribution?.percentile.length
    ? distribution.percentile.map((percentile, index) => [percentile, distribution.ms[index]])
    : PERCENTILES.map((name) => [Number(name.slice(1)), summary?.[name] ?? null]);
  return pairs.map(([percentile, y]) => ({ x: 2 - Math.log10(100 - percentile), y, caption: `p${percentile}` }));
}

/**
 * A line for each round, all but the typical one faint.
 * @param {Subject} subject @param {LineStyle} style @param {(run: Result) => Point[]} points @returns {Line[]}
 */
function roundLines(subject, style, points) {
  // More would hide the typical round, and slow the page.
  const others = subject.runs.filter((run) => run !== subject.typical).slice(0, 20);
  return [subject.typical, ...others].map((run, index) => ({ ...style, points: points(run), isFaint: index > 0 }));
}

/** @param {Subject[]} subjects @returns {Plot[]} */
function throughputPlots(subjects) {
  const noun = unitOf(subjects);
  const [title, unit] = [noun[0].toUpperCase() + noun.slice(1), `${noun}/s`];
  /** @param {(series: Series) => number[] | undefined} column @param {number} divisor */
  const lines = (column, divisor) =>
    subjects.flatMap((subject) =>
      roundLines(subject, styleOf(subject), (run) => overTime(run, run.series && column(run.series), divisor)));
  const hasFailures = subjects.some((subject) => subject.runs.some(failedOf));
  const needsBars = subjects.some(({ typical }) => !typical.series) || subjects.length > 2;
  return withData([
    { id: "rate", title: `${title} over time`, axis: "time", unit, lines: lines((s) => s.records ?? s.operations, 1) },
    { id: "bytes", title: "Bytes over time", axis: "time", unit: "MB/s", lines: lines((s) => s.bytes, 1e6) },
    { id: "failed", title: "Failures over time", axis: "time", unit, lines: hasFailures ? lines((s) => s.failed, 1) : [] },
    {
      id: "backlog", title: "Backlog over time", axis: "time", unit: "records",
      lines: subjects.filter(({ typical }) => typical.kind === "run").flatMap((subject) =>
        roundLines(subject, styleOf(subject), (run) => overTime(run, run.series?.backlog))),
    },
    {
      id: "rate-rounds", title: "Throughput by round", axis: "round", unit,
      lines: subjects.map((subject) => ({ ...styleOf(subject), points: byRound(subject, rateOf), hasMarkers: true })),
    },
    {
      id: "rate-runs", title: "Average throughput", axis: "run", unit,
      lines: (needsBars ? subjects : []).map((subject) => {
        const y = summarize(subject.runs.map(rateOf))?.median ?? null;
        return { ...styleOf(subject), points: [{ x: subject.index, y, caption: subject.name }] };
      }),
    },
  ]);
}

/** @param {Subject[]} subjects @returns {Plot[]} */
function latencyPlots(subjects) {
  const sources = subjects.flatMap((subject) =>
    operationsOf(subject).map((operation, index, { length }) => {
      let style = styleOf(subject);
      if (subjects.length === 1 && operation) style = { name: operation, color: index, dash: 0 };
      else if (length > 1) style = { ...style, name: `${subject.name}, ${operation}`, dash: style.dash + index };
      return { subject, style, latency: (/** @type {Result} */ run) => latencyOf(run, operation) };
    }));
  const columns = /** @type {const} */ (["p50", "p99", "max"]);
  /** @param {typeof sources[0]} source @param {keyof LatencySeries} column */
  const points = ({ subject, latency }, column) => overTime(subject.typical, latency(subject.typical).series?.[column]);

  /** @type {Plot[]} */
  const timePlots = sources.length === 1
    ? [{
      id: "latency", title: "Latency over time", axis: "time", unit: "ms",
      lines: columns.map((name, color) => ({ name, color, dash: 0, points: points(sources[0], name) })),
    }]
    : columns.map((name) => ({
      id: `latency-${name}`, title: `${name === "max" ? "Maximum" : name} latency over time`, axis: "time", unit: "ms",
      lines: sources.flatMap(({ subject, style, latency }) =>
        roundLines(subject, style, (run) => overTime(run, latency(run).series?.[name]))),
    }));
  return withData([
    ...timePlots,
    {
      id: "percentiles", title: "Latency by percentile", axis: "percentile", unit: "ms",
      lines: sources.flatMap(({ subject, style, latency }) =>
        roundLines(subject, style, (run) => byPercentile(latency(run)))),
    },
    {
      id: "latency-rounds", title: "p99 latency by round", axis: "round", unit: "ms",
      lines: sources.map(({ subject, style, latency }) =>
        ({ ...style, points: byRound(subject, (run) => latency(run).summary?.p99), hasMarkers: true })),
    },
  ]);
}

/**
 * The trials of a search in the order of their target rates, and each latency target as a level line.
 * @param {Subject[]} subjects @returns {Plot[]}
 */
function capacityPlots(subjects) {
  /** @param {Result} run @returns {Point[]} */
  const trials = (run) =>
    [...(run.capacity?.trials ?? [])].sort((a, b) => a.recordsPerSecond - b.recordsPerSecond).map((trial) => {
      const verdict = trial.problem ?? (trial.confirmation ? "confirmed" : "held");
      const caption = `Target of ${fixed(trial.targetRecordsPerSecond, 0)} records/s: ${verdict}`;
      return { x: trial.recordsPerSecond, y: trial.p99 ?? null, caption };
    });
  const lines = subjects.flatMap((subject) => roundLines(subject, styleOf(subject), trials))
    .map((line) => ({ ...line, hasMarkers: true }));
  const end = highest(lines.flatMap(({ points }) => points.map(({ x }) => x)));
  const targets = distinct(subjects.map(({ typical }) => typical.capacity?.p99TargetMs)).filter(Boolean).map((y) =>
    ({ name: `Target: ${y} ms`, color: subjects.length, dash: 1, points: [0, end].map((x) => ({ x, y, caption: "" })) }));
  return withData([
    { id: "capacity", title: "p99 latency by throughput", axis: "rate", unit: "ms", lines: [...lines, ...targets] },
  ]);
}

/**
 * What the latency of each subject measures.
 * @param {Subject[]} subjects
 */
function latencyMeaning(subjects) {
  const meanings = subjects.map(({ typical: run }) => {
    if (isZnode(run)) return "from request to response";
    if (run.kind === "consume") return "per Fetch request";
    if (run.kind === "queue") {
      return run.options?.delaySeconds ? "from a task's due time to its delivery" : "from a task's delivery to its confirmed accept";
    }
    const start = run.options?.rate ? "a record's scheduled send time" : "sending a record";
    const end = run.kind === "end-to-end" || run.latencyMs?.of === "end to end" ? "its delivery to a consumer"
      : run.acknowledged === false ? "sending it" : "its acknowledgement";
    return `from ${start} to ${end}${run.options?.rate ? "" : ", which without a target rate is mostly queueing"}`;
  });
  if (distinct(meanings).length === 1) return `Latency is measured ${meanings[0]}.`;
  const parts = subjects.map((subject, index) => `${subject.name}: ${meanings[index]}.`);
  return `These runs measure different latencies. ${parts.join(" ")}`;
}
