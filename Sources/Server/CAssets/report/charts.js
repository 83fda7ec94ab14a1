// @ts-check
// Draws plots with Chart.js 3.
"use strict";

/** Undefined if the binary was built without the library. */
const ChartLibrary = /** @type {any} */ (window).Chart;

const DASHES = [[], [6, 4], [2, 3]];

/** One plot with its heading and legend. */
class PlotView {
  #plot;
  #canvas;
  // The names of the lines that the reader has switched off.
  /** @type {Set<string>} */
  #hidden = new Set();
  /** @type {any} */
  #chart = null;

  /** @param {Plot} plot */
  constructor(plot) {
    this.#plot = plot;
    this.#canvas = element("canvas", { id: `plot-${plot.id}`, role: "img", "aria-label": `${plot.title}, ${plot.unit}` });
    const entries = plot.lines.filter((line) => !line.isFaint).map((line) => this.#legendEntry(line));
    this.node = element("figure", { class: "card" },
      element("h3", {}, plot.title),
      element("div", { class: "legend" }, ...entries),
      element("div", { class: "canvas" }, this.#canvas));
  }

  /** @param {Line} line */
  #legendEntry({ name, color, dash }) {
    const button = element("button", { type: "button", "aria-pressed": "true" }, swatch(color, dash), name);
    button.addEventListener("click", () => {
      if (!this.#hidden.delete(name)) this.#hidden.add(name);
      button.setAttribute("aria-pressed", String(!this.#hidden.has(name)));
      this.draw(false);
    });
    return button;
  }

  /**
   * Draws in the current theme's colors.
   * @param {boolean} isPrinting The paper's width is unknown, so the style sheet scales a fixed size.
   */
  draw(isPrinting) {
    const style = getComputedStyle(document.body);
    /** @param {string} name */
    const color = (name) => style.getPropertyValue(`--${name}`).trim();
    const lines = this.#plot.lines.filter((line) => !this.#hidden.has(line.name));
    const points = lines.flatMap((line) => line.points);
    /** @param {string} text @param {any} scale */
    const themed = (text, scale) => ({
      ...scale,
      title: { display: true, text, color: color("muted") },
      grid: { offset: false, color: color("grid"), borderColor: color("border"), tickColor: color("border"), tickLength: 5 },
      ticks: { color: color("muted"), maxRotation: 0, padding: 4, ...scale.ticks },
    });

    this.#chart?.destroy();
    if (isPrinting) {
      this.#canvas.width = this.node.matches(":last-child:nth-child(odd)") ? 940 : 450;
      this.#canvas.height = 230;
    }
    ChartLibrary.defaults.font.family = style.fontFamily;
    this.#chart = new ChartLibrary(this.#canvas, {
      type: this.#plot.axis === "run" ? "bar" : "line",
      data: { datasets: lines.map((line) => dataset(line, color(`series-${line.color % COLOR_COUNT}`))) },
      options: {
        animation: false,
        responsive: !isPrinting,
        maintainAspectRatio: false,
        devicePixelRatio: isPrinting ? 3 : undefined,
        interaction: { mode: "nearest", intersect: false },
        scales: { x: themed(...xAxis(this.#plot.axis, points)), y: themed(...yAxis(this.#plot, points)) },
        plugins: {
          legend: { display: false },
          tooltip: {
            callbacks: {
              title: (/** @type {any[]} */ items) => items[0]?.raw.caption,
              label: (/** @type {any} */ item) =>
                `${item.dataset.label}: ${formatNumber(item.raw.y ?? 0)} ${this.#plot.unit}`,
            },
          },
        },
      },
    });
  }
}

/** @param {Line} line @param {string} color As #rrggbb. */
function dataset({ name, points, dash, isFaint, hasMarkers }, color) {
  // A value between two gaps has no line segment.
  const isAlone = (/** @type {number} */ index) => (points[index - 1]?.y ?? points[index + 1]?.y ?? null) === null;
  const isSparse = !isFaint && (hasMarkers || points.length <= PERCENTILES.length);
  return {
    label: name,
    data: points,
    order: isFaint ? 1 : 0,
    borderColor: isFaint ? `${color}55` : color,
    backgroundColor: isFaint ? `${color}55` : color,
    borderWidth: isFaint ? 1 : 1.75,
    borderDash: DASHES[dash % DASHES.length],
    borderJoinStyle: "round",
    pointRadius: points.map((_, index) => (isSparse ? 3 : isAlone(index) ? 1.5 : 0)),
    clip: 5,
    grouped: false,
    maxBarThickness: 72,
  };
}

/** @param {number[]} values Too many to spread into `Math.max`. */
const highest = (values) => values.reduce((a, b) => Math.max(a, b), 0);

/** @param {Plot["axis"]} axis @param {Point[]} points @returns {[string, object]} The title and the scale. */
function xAxis(axis, points) {
  const end = highest(points.map((point) => point.x));
  if (axis === "run") {
    const label = (/** @type {number} */ x) =>
      points.find((point) => point.x === x)?.caption.replace(/^(.{23}).{2,}$/su, "$1…");
    const ticks = { callback: label, maxRotation: 45, autoSkip: false };
    const afterBuildTicks = (/** @type {any} */ scale) => {
      scale.ticks = points.map((point) => ({ value: point.x }));
    };
    return ["Run", { type: "linear", min: -0.5, max: end + 0.5, offset: false, afterBuildTicks, ticks }];
  }
  if (axis === "round") return ["Round", { type: "linear", min: 1, max: end, ticks: { precision: 0 } }];
  if (axis === "rate") return ["Records/s", { type: "linear", min: 0, ticks: { callback: formatTick } }];
  if (axis === "time") {
    // A run ends slightly after its duration, which would add a tick.
    const ticks = { callback: formatTick, maxTicksLimit: 11, includeBounds: false };
    return ["Time (s)", { type: "linear", min: 0, max: end, ticks }];
  }
  const callback = (/** @type {number} */ nines) => `${Number((100 - 10 ** (2 - nines)).toFixed(8))}%`;
  const max = Math.max(1, Math.ceil(end - 1e-6));
  return ["Percentile", { type: "linear", min: 0, max, ticks: { stepSize: 1, callback } }];
}

/** @param {Plot} plot @param {Point[]} points @returns {[string, object]} The title and the scale. */
function yAxis({ unit, axis }, points) {
  const values = points.flatMap((point) => (point.y ? [point.y] : []));
  // On a linear scale, an outlier would flatten everything else.
  const hasOutliers = axis === "rate" ? values.length > 0 : highest(values) > 10 * (summarize(values)?.median ?? 0);
  if (unit !== "ms" || !hasOutliers) {
    return [unit, { type: "linear", beginAtZero: true, grace: "5%", ticks: { callback: formatTick, maxTicksLimit: 7 } }];
  }
  const low = Math.floor(Math.log10(values.reduce((a, b) => Math.min(a, b))));
  const high = Math.max(low + 1, Math.ceil(Math.log10(highest(values))));
  const afterBuildTicks = (/** @type {any} */ scale) => {
    scale.ticks = Array.from({ length: high - low + 1 }, (_, index) => ({ value: 10 ** (low + index) }));
  };
  return [
    `${unit} (log scale)`,
    { type: "logarithmic", min: 10 ** low, max: 10 ** high, afterBuildTicks, ticks: { callback: formatTick } },
  ];
}
