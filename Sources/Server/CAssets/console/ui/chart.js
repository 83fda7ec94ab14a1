// @ts-check
// Line charts over time. Chart.js is loaded when the first one is shown.

import { h } from "../lib/dom.js";
import { clock } from "../lib/format.js";
import { change, keep } from "../lib/view.js";
import { emptyState, loadingState } from "./states.js";
import { card } from "./widgets.js";

/**
 * @typedef {object} ChartSpec
 * @property {string} title
 * @property {{time: number}[]} points Oldest first. The chart is drawn again only for a new array.
 * @property {[label: string, property: string][]} series
 * @property {(value: number | null | undefined) => string} format
 * @property {number} spanMs The longest time to show.
 * @property {number} gapMs Points that are further apart are not joined.
 * @property {boolean} [isBinary] Put the ticks at multiples of 1024.
 * @property {number} [minStep] The least distance between ticks.
 */

const MIN_SPAN_MS = 60_000;

/** @type {{Chart: any, state: "unused" | "loading" | "ready" | "missing" | "failed"}} */
const library = { Chart: null, state: "unused" };

function loadLibrary() {
  library.state = "loading";
  // A script element's src would need a Trusted Types policy. The UMD build also runs as a module.
  import(new URL("../chart.js", import.meta.url).href).then(
    () => change(library, { Chart: globalThis["Chart"], state: globalThis["Chart"] ? "ready" : "missing" }),
    () => change(library, { state: "failed" }),
  );
}

/** A round step that covers `max` in at most four ticks. */
function tickStep(max, { isBinary = false, minStep = 1 }) {
  const least = Math.max(max / 4, minStep);
  const unit = isBinary ? 1024 ** Math.floor(Math.log2(least) / 10) : 1;
  const power = 10 ** Math.floor(Math.log10(least / unit));
  const step = power * ([1, 2, 5].find((factor) => factor * power * unit >= least) ?? 10);
  return unit * (isBinary && step >= 500 ? 512 * (step / 500) : step);
}

function timeTicks({ min, max, chart }) {
  const fitting = Math.max(chart.width / 110, 1);
  const step = 1000 * ([15, 30, 60, 120].find((seconds) => (max - min) / (1000 * seconds) <= fitting) ?? 300);
  const ticks = [];
  for (let value = Math.ceil(min / step) * step; value <= max; value += step) ticks.push({ value });
  return ticks;
}

/** @param {ChartSpec} spec */
function configuration(spec, style) {
  const colour = (name) => style.getPropertyValue(`--${name}`).trim();
  const end = spec.points.at(-1)?.time ?? Date.now();
  const start = Math.max(end - spec.spanMs, Math.min(spec.points[0]?.time ?? end, end - MIN_SPAN_MS));
  const points = spec.points.filter(({ time }) => time >= start);
  const max = Math.max(0, ...points.flatMap((point) => spec.series.map(([, property]) => point[property] ?? 0)));
  const stepSize = tickStep(max, spec);
  const ticks = { color: colour("muted"), font: { family: style.fontFamily, size: 11 } };

  const datasets = spec.series.map(([label, property], index) => {
    const data = points.map((point) => ({ x: point.time, y: point[property] }));
    const isJoined = (at, other) => (data[other]?.y ?? null) !== null && Math.abs(data[other].x - data[at].x) <= spec.gapMs;
    const line = colour(`series-${index + 1}`);
    return {
      label, data, borderColor: line, pointBackgroundColor: line, backgroundColor: `${line}1a`,
      borderWidth: 1.5, borderJoinStyle: "round", fill: index === 0, spanGaps: spec.gapMs, clip: 4,
      // A point without a neighbour has no line.
      pointRadius: data.map((_, at) => (isJoined(at, at - 1) || isJoined(at, at + 1) ? 0 : 1.5)),
    };
  });
  const options = {
    animation: false, parsing: false, normalized: true, maintainAspectRatio: false,
    interaction: { mode: "index", intersect: false },
    plugins: {
      legend: { display: false },
      tooltip: {
        boxPadding: 4, usePointStyle: true,
        callbacks: {
          title: ([item]) => clock(item?.parsed.x),
          label: (item) => `${item.dataset.label}: ${spec.format(item.parsed.y)}`,
        },
      },
    },
    scales: {
      x: {
        type: "linear", min: start, max: end,
        grid: { display: false, borderColor: colour("border") },
        afterBuildTicks: (axis) => (axis.ticks = timeTicks(axis)),
        // Fixed margins keep the plot still while the labels move.
        afterFit: (axis) => Object.assign(axis, { paddingLeft: 0, paddingRight: 24 }),
        ticks: { ...ticks, maxRotation: 0, autoSkip: false, callback: clock },
      },
      y: {
        min: 0, max: stepSize * Math.max(Math.ceil(max / stepSize), 1),
        grid: { color: colour("border"), drawBorder: false, tickLength: 0 },
        ticks: { ...ticks, stepSize, padding: 8, callback: spec.format },
      },
    },
  };
  return { datasets, options };
}

class Plot {
  #chart = /** @type {any} */ (null);
  #drawn = /** @type {unknown[]} */ ([]);

  draw(canvas, spec) {
    const inputs = [canvas, spec.points, spec.spanMs, document.documentElement.dataset.theme];
    if (inputs.every((input, index) => input === this.#drawn[index])) return;
    this.#drawn = inputs;
    const { datasets, options } = configuration(spec, getComputedStyle(canvas));
    if (this.#chart?.canvas !== canvas) {
      this.stop();
      this.#chart = new library.Chart(canvas, { type: "line", data: { datasets }, options });
      return;
    }
    datasets.forEach((dataset, index) => Object.assign(this.#chart.data.datasets[index], dataset));
    this.#chart.options = options;
    this.#chart.update("none");
  }

  stop() {
    this.#chart?.destroy();
  }
}

function plot(spec) {
  if (library.state === "unused") loadLibrary();
  if (library.state === "loading") return loadingState();
  if (library.state === "failed") return emptyState("Cannot load Chart.js", "Reload the page.", "warning");
  if (library.state === "missing") {
    return emptyState("This build has no Chart.js", "Install libjs-chart.js, and build Needletail again.", "info");
  }
  const state = keep(`chart:${spec.title}`, () => new Plot());
  return h("canvas", { role: "img", "aria-label": `Chart of ${spec.title.toLowerCase()}`, ref: (canvas) => state.draw(canvas, spec) });
}

/**
 * A card with a chart, and the latest value of each series as text.
 * @param {ChartSpec} spec
 * @param {import("../lib/dom.js").Content} [substitute] Shown in place of the chart.
 * @returns {import("../lib/dom.js").VNode}
 */
export function chartCard(spec, substitute) {
  const legend = h("dl.legend", null, spec.series.map(([label, property], index) =>
    h("div", { class: `series-${index + 1}` }, h("dt", null, label), h("dd", null, spec.format(spec.points.at(-1)?.[property])))));
  return card(spec.title, null, legend, h("div.chart", null, substitute || plot(spec)));
}

/** The span and the largest gap of a lag chart. Coordinators measure every 10 s. */
export const LAG_CHART = { spanMs: 15 * 60_000, gapMs: 25_000 };

/**
 * The options of `load` for a group or queue. Its `history` starts with the brokers' samples, and grows with each response.
 * @param {(response: any) => object} sample
 */
export function lagHistory(sample) {
  const map = (response, previous) => {
    const time = Date.now();
    const earlier = previous?.history ?? (response.history ?? []).map((point) => ({ ...point, time: time - point.ageMs }));
    return { ...response, history: [...earlier.filter((point) => point.time > time - LAG_CHART.spanMs), { time, ...sample(response) }] };
  };
  return { firstParams: { history: true }, map };
}
