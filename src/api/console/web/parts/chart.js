// A small chart: lines over time, a cursor that all charts share, and the values there.
import m from "mithril";
import { isIsolated, smoothed } from "../model/smooth.js";
import { timeTicks } from "../model/ticks.js";
import { clock } from "../model/units.js";

/**
 * @typedef {{name: string, points: (number | null)[], kind?: "" | "second" | "third" | "bad"}} Line
 * `kind`: its colour, as the style has it
 */

/** Where the cursor is: points before the newest; -1 while there is none. */
export const cursor = { back: -1 };

const minutes = (/** @type {number} */ ms) => clock(ms).slice(-8).replace(/:00$/, "");
const colour = (/** @type {Element} */ of) => getComputedStyle(of).color;

const PIXELS_PER_POINT = 3;
const DOT_RADIUS = 2;
const AXIS_WIDTH = 52;

/** A vertical line at each moment in `marks`, and a horizontal one at the target. */
const marking = {
  id: "marking",
  afterDatasetsDraw: (/** @type {any} */ { ctx, chartArea: { top, bottom, left, right }, scales: { x, y }, own }) => {
    if (!own) return; // nothing was drawn yet
    ctx.save();
    ctx.strokeStyle = own.warn;
    ctx.setLineDash([2, 2]);
    for (const at of own.marks.filter((/** @type {number} */ one) => one >= x.min)) {
      const px = Math.round(x.getPixelForValue(at)) + 0.5;
      ctx.beginPath();
      ctx.moveTo(px, top);
      ctx.lineTo(px, bottom);
      ctx.stroke();
    }
    if (own.target) {
      const py = Math.round(y.getPixelForValue(own.target.value)) + 0.5;
      ctx.strokeStyle = own.dim;
      ctx.setLineDash([4, 3]);
      ctx.beginPath();
      ctx.moveTo(left, py);
      ctx.lineTo(right, py);
      ctx.stroke();
    }
    ctx.restore();
  },
};

/** attrs: title, lines, end (ms), step (s), from (ms), marks (ms each), unit(n), target {name, value} */
export function ChartOf() {
  /** @type {any} */
  let chart;
  let gone = false;
  /** @type {unknown} */
  let drawn;
  /** @type {any} */
  let latest;

  const options = (/** @type {any} */ { from, end, unit, target }, /** @type {string} */ dim, /** @type {string} */ line) => {
    const font = { size: 11, family: getComputedStyle(document.body).fontFamily };
    return {
      animation: false, responsive: true, maintainAspectRatio: false, parsing: false, normalized: true,
      events: [], layout: { autoPadding: false },
      elements: { point: { borderWidth: 0 }, line: { borderWidth: 1.5, borderJoinStyle: "round" } },
      scales: {
        x: {
          type: "linear", min: from, max: end, grid: { display: false },
          ticks: { color: dim, font, maxRotation: 0, align: "inner", callback: minutes },
          afterBuildTicks: (/** @type {any} */ scale) => { scale.ticks = timeTicks(from, end, scale.chart.width - AXIS_WIDTH); },
        },
        y: {
          position: "right", beginAtZero: true, suggestedMax: target ? target.value * 1.1 : unit.least,
          // Equal widths put a moment at the same place in each chart. Only a longer label widens an axis.
          afterFit: (/** @type {any} */ scale) => { scale.width = Math.max(AXIS_WIDTH, scale.width); },
          grid: { color: line, drawBorder: false, drawTicks: false },
          ticks: { color: dim, font, maxTicksLimit: 4, callback: unit },
        },
      },
    };
  };

  const draw = (/** @type {HTMLElement} */ dom, /** @type {any} */ attrs) => {
    const names = [...dom.querySelectorAll("[data-line]")];
    const [dim, line, warn] = ["dim", "line", "warn"].map(
      (name) => colour(/** @type {Element} */ (dom.querySelector(`.colours .${name}`))),
    );
    drawn = attrs.lines;
    chart.own = { marks: attrs.marks, target: attrs.target, dim, warn, looks: colour(dom), width: dom.clientWidth };
    chart.options = options(attrs, dim, line);
    chart.data.datasets = attrs.lines.map((/** @type {Line} */ one, /** @type {number} */ i) => {
      const data = smoothed(one.points, attrs, dom.clientWidth / PIXELS_PER_POINT);
      return {
        data, borderColor: colour(names[i]), backgroundColor: colour(names[i]), order: i,
        pointRadius: data.map((_, at) => (isIsolated(data, at) ? DOT_RADIUS : 0)),
      };
    });
    chart.update("none");
  };

  const begin = async (/** @type {HTMLElement} */ dom) => {
    const { default: Chart } = await import("./chartjs.js");
    if (gone) return;
    chart = new Chart(/** @type {any} */ (dom.querySelector("canvas")), {
      type: "line", data: { datasets: [] }, plugins: [marking],
    });
    draw(dom, latest);
  };

  const point = (/** @type {PointerEvent} */ event, /** @type {any} */ { end, step, lines: all }) => {
    if (!chart) return;
    const at = chart.scales.x.getValueForPixel(event.offsetX);
    cursor.back = Math.max(0, Math.min(all[0].points.length - 1, Math.round((end - at) / step / 1000)));
  };
  const keydown = (/** @type {KeyboardEvent} */ event, /** @type {any} */ { lines: all }) => {
    const by = { ArrowLeft: 1, ArrowRight: -1 }[event.key];
    if (!by) return;
    event.preventDefault();
    cursor.back = Math.max(-1, Math.min(all[0].points.length - 1, cursor.back + by * (event.shiftKey ? 30 : 1)));
  };

  return {
    oncreate: ({ dom }) => { begin(dom); },
    onupdate: ({ dom, attrs }) => {
      if (!chart) return;
      // Mostly it is only the cursor that has moved.
      if (drawn !== attrs.lines || chart.own.looks !== colour(dom) || chart.own.width !== dom.clientWidth) draw(dom, attrs);
    },
    onremove: () => {
      gone = true;
      chart?.destroy();
    },
    view: ({ attrs }) => (latest = attrs) && m("figure.chart", [
      m("figcaption", [
        m(".title", [
          m("b", attrs.title),
          attrs.target && m("span.target", `${attrs.target.name} ${attrs.unit(attrs.target.value)}`),
        ]),
        attrs.lines.map((/** @type {Line} */ one, /** @type {number} */ i) => {
          const value = one.points.at(-1 - Math.max(0, cursor.back));
          return m("span", { "data-line": i, class: one.kind ?? "" }, [
            one.name, " ", m("b", value === null || value === undefined ? "–" : attrs.unit(value)),
          ]);
        }),
      ]),
      m(".colours", { "aria-hidden": "true" }, [m("i.dim"), m("i.line"), m("i.warn")]),
      m(".canvas", {
        tabindex: 0, role: "group", "aria-label": attrs.title,
        onpointermove: (/** @type {any} */ event) => point(event, attrs),
        onpointerleave: () => { cursor.back = -1; },
        onblur: () => { cursor.back = -1; },
        onkeydown: (/** @type {any} */ event) => keydown(event, attrs),
      }, [
        m("canvas", { "aria-hidden": "true" }),
        chart && cursor.back >= 0 && m("i.cursor", {
          style: { left: `${chart.scales.x.getPixelForValue(attrs.end - cursor.back * attrs.step * 1000)}px` },
        }),
      ]),
    ]),
  };
}
