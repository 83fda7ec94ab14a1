// @ts-check
// Assembles the page.
"use strict";

/** @param {ReportData} data @param {Subject[]} subjects */
function showHeader(data, subjects) {
  const kinds = distinct(subjects.map(({ typical: run }) =>
    isZnode(run) ? `znode ${run.options?.workload ?? ""}`.trim() : run.kind));
  const names = subjects.length > 3 ? plural(subjects.length, "run") : subjects.map(({ name }) => name).join(" vs. ");
  const workload = kinds.join(", ").replace(/^./, (letter) => letter.toUpperCase());
  const label = data.entries.length === 1 ? data.entries[0].name || data.entries[0].result.label : null;
  const title = data.title || label || (subjects.length > 1 ? `${workload}: ${names}` : `${workload} benchmark`);
  document.title = byId("title").textContent = title;

  const servers = distinct(subjects.map(({ typical: { options } }) => options?.bootstrap ?? options?.zookeeper));
  const { runs, comparison } = subjects[0];
  const isOneResult = data.entries.length === 1;
  byId("subtitle").textContent = [
    `bench ${kinds.join(", ")}`,
    servers.filter(Boolean).join(" and "),
    isOneResult && (comparison ? plural(runs.length, "round") : `${fixed(runs[0].seconds, 1)} s`),
    isOneResult && formatTime(runs[0].startedAtMs),
  ].filter(Boolean).join("  ·  ");
  byId("footer").textContent =
    `Written by Needletail ${data.version}. 1 MB is 1,000,000 bytes. Warm-up is left out of the figures and plots.`;
}

/**
 * What a reader must know before trusting the figures.
 * @param {Subject[]} subjects @returns {string[]}
 */
function warnings(subjects) {
  /** @param {string} text @param {(subject: Subject) => unknown} applies */
  const about = (text, applies) => {
    const names = subjects.filter(applies).map((subject) => subject.name);
    return names.length === 0 ? [] : [subjects.length > 1 ? `${names.join(", ")}: ${text}` : text];
  };
  return [
    ...(ChartLibrary ? [] : [
      "This report has no plots, because Needletail was built without Chart.js. Install libjs-chart.js and rebuild.",
    ]),
    ...about("The run had errors. See the table of errors below.", (subject) =>
      allRuns(subject).some((run) => failedOf(run) > 0 || Object.keys(run.errors ?? {}).length > 0)),
    ...subjects.flatMap((subject) => (subject.typical.warnings ?? []).flatMap((/** @type {string} */ text) =>
      about(`Warning: ${text}.`, (other) => other === subject))),
    ...about("The run was interrupted.", (subject) => subject.typical.interrupted),
    ...about("The comparison stopped before its last round.", ({ comparison, runs }) =>
      runs.length < Number(comparison?.options?.rounds)),
    ...about("With acks=0, records count as sent but may not have arrived.", (subject) =>
      subject.typical.acknowledged === false),
    ...about("The result was saved without time series, so it is missing from the plots over time.", (subject) =>
      !subject.typical.series),
  ];
}

/** @param {Subject[]} subjects @returns {{sections: Node[], views: PlotView[]}} */
function plotSections(subjects) {
  const rounds = subjects.some((subject) => subject.runs.length > 1)
    ? "Solid lines show each side's round with the median throughput, and faint lines its other rounds." : "";
  const groups = [
    { title: "Capacity", plots: capacityPlots(subjects), text: "Each point is a trial. The other plots show the confirming run." },
    { title: "Throughput", plots: throughputPlots(subjects), text: rounds },
    { title: "Latency", plots: latencyPlots(subjects), text: `${latencyMeaning(subjects)} ${rounds}` },
  ]
    .filter(({ plots }) => ChartLibrary && plots.length > 0)
    .map((group) => ({ ...group, views: group.plots.map((plot) => new PlotView(plot)) }));
  return {
    sections: groups.map(({ title, views, text }) =>
      section(title.toLowerCase(), title, element("div", { class: "plots" }, ...views.map(({ node }) => node)), note(text))),
    views: groups.flatMap(({ views }) => views),
  };
}

/**
 * Follows the system's theme until the reader picks one. A canvas has to be redrawn.
 * @param {PlotView[]} views
 */
function manageTheme(views) {
  const system = matchMedia("screen and (prefers-color-scheme: dark)");
  /** @type {boolean | null} */
  let chosen = null;
  let isPrinting = false;
  const apply = () => {
    const isDark = !isPrinting && (chosen ?? system.matches);
    document.documentElement.dataset.theme = isDark ? "dark" : "light";
    byId("theme").textContent = isDark ? "Light theme" : "Dark theme";
    for (const view of views) view.draw(isPrinting);
  };
  system.addEventListener("change", apply);
  byId("theme").addEventListener("click", () => {
    chosen = !(chosen ?? system.matches);
    apply();
  });
  for (const event of ["beforeprint", "afterprint"]) {
    addEventListener(event, () => {
      isPrinting = event === "beforeprint";
      apply();
    });
  }
  apply();
}

/**
 * Saves the results in a form that `bench report` reads.
 * @param {Entry[]} entries
 */
function saveResults(entries) {
  const results = entries.map((entry) => entry.result);
  const text = JSON.stringify(results.length === 1 ? results[0] : results);
  const href = URL.createObjectURL(new Blob([`${text}\n`], { type: "application/json" }));
  element("a", { href, download: "results.json" }).click();
  URL.revokeObjectURL(href);
}

function showReport() {
  /** @type {ReportData} */
  const data = JSON.parse(byId("data").textContent ?? "");
  const subjects = makeSubjects(data.entries);
  const { sections, views } = plotSections(subjects);
  const [results, errors, settings] = [resultsSection(subjects), errorsSection(subjects), settingsSection(subjects)];
  showHeader(data, subjects);
  document.querySelector("main")?.append(
    ...warnings(subjects).map((text) => element("p", { class: "notice" }, text)),
    ...(subjects.length === 1
      ? [headlines(subjects[0]), ...sections, ...errors, element("div", { class: "columns" }, results, settings)]
      : [results, ...sections, ...errors, settings]));
  byId("download").addEventListener("click", () => saveResults(data.entries));
  manageTheme(views);
}

showReport();
