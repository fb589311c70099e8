// The member's last minutes and hours, as its own console remembers them.
import m from "mithril";
import { once } from "../core/once.js";
import { here, place } from "../core/router.js";
import { SPANS, samples, sums } from "../model/samples.js";
import { clock, number, size } from "../model/units.js";
import { ChartOf, cursor } from "../parts/chart.js";
import { texts } from "../texts.js";

const t = texts.charts;
const EVERY = 2000;

/**
 * How values are written; `least` is what the scale has at least, so that nothing looks
 * like much.
 * @param {(n: number) => string} write @param {number} least
 */
const unit = (write, least) => Object.assign((/** @type {number} */ n) => write(n), { least });
const short = (/** @type {number} */ n) => (n < 10 ? String(Math.round(n * 10) / 10) : number(Math.round(n)));
const plain = unit(short, 4);
const ms = unit((n) => (n >= 1000 ? `${short(n / 1000)} s` : `${n < 10 ? Math.round(n * 100) / 100 : short(n)} ms`), 1);
const bytes = unit((n) => size(Math.round(n)), 4000);
const share = unit((n) => `${short(n * 100)} %`, 0.1);

const percentiles = (/** @type {string} */ name) => /** @type {const} */ ([
  ["p50", [`${name}_p50_ms`], ""], ["p95", [`${name}_p95_ms`], "second"], ["p99", [`${name}_p99_ms`], "third"],
]);

/**
 * The latency targets in ms, as a percentile and its limit.
 * @type {Record<string, {line: string, value: number} | undefined>}
 */
const TARGETS = { read: { line: "p95", value: 10 }, write: { line: "p95", value: 20 }, fsync: { line: "p99", value: 10 } };

/** Title, unit, and lines: name, series that are added up, kind. */
const CHARTS = /** @type {const} */ ([
  ["requests", plain, [
    ["reads", ["ranges"], ""], ["writes", ["puts", "deletes", "txns"], "second"], ["failed", ["failed"], "bad"],
  ]],
  ["read", ms, percentiles("read")],
  ["write", ms, percentiles("write")],
  ["fsync", ms, percentiles("fsync")],
  ["commit", ms, percentiles("commit")],
  ["rtt", ms, percentiles("rtt")],
  ["traffic", bytes, [["sent", ["sent"], ""], ["received", ["received"], "second"]]],
  ["clients", plain, [["watchers", ["watchers"], ""], ["connections", ["connections"], "second"]]],
  ["waiting", plain, [["pending", ["pending"], ""], ["behind", ["behind"], "second"]]],
  ["size", bytes, [["inUse", ["db_in_use"], ""], ["file", ["db_size"], "second"], ["memory", ["memory"], "third"]]],
  ["load", share, [["cpu", ["cpu"], ""], ["loop", ["loop"], "second"]]],
]);

/**
 * The moments at which another member began to lead.
 * @param {import("../model/samples.js").Samples} all
 */
function elections({ series: { leader_changes: changes }, end, step }) {
  return changes.flatMap((now, i) => (
    i > 0 && now !== null && changes[i - 1] !== null && now > /** @type {number} */ (changes[i - 1])
      ? [end - (changes.length - 1 - i) * step * 1000] : []
  ));
}

/** What the charts draw, made once for each answer. */
const prepared = () => once((/** @type {import("../model/samples.js").Samples} */ all) => {
  const { series, end, step } = all;
  const n = series.ranges.length;
  return {
    end, step, marks: elections(all),
    // A member that has just started fills them with the little there is.
    from: end - Math.min(SPANS[/** @type {1 | 10} */ (step)], Math.max(60, (n - 1) * step)) * 1000,
    lines: CHARTS.map(([, , lines]) => lines.map(([line, parts, kind]) => (
      { name: t.lines[line], points: sums(parts.map((part) => series[part])), kind }
    )).filter(({ kind, points }) => kind !== "bad" || points.some((one) => one))),
  };
});

export function Charts() {
  /** @type {import("../model/samples.js").Samples | undefined} */
  let all;
  let [timer, asked] = [0, 0];
  const control = new AbortController();
  const step = () => (place.params.span === "6h" ? 10 : 1);
  const prepare = prepared();

  const look = async () => {
    clearTimeout(timer);
    const by = step();
    asked = by;
    if (!document.hidden) {
      // What fails is told by the page around; the charts stand still meanwhile.
      const came = await samples(all, by, control.signal).catch(() => all);
      if (control.signal.aborted || asked !== by) return;
      all = came;
      m.redraw();
    }
    clearTimeout(timer);
    timer = setTimeout(look, EVERY);
  };
  const theme = matchMedia("(prefers-color-scheme: dark)");
  const redraw = () => m.redraw();

  return {
    oninit: () => {
      look();
      theme.addEventListener("change", redraw);
    },
    onupdate: () => { if (asked !== step()) look(); },
    onremove: () => {
      control.abort();
      clearTimeout(timer);
      theme.removeEventListener("change", redraw);
    },
    view: () => {
      if (!all) return null;
      const { lines, ...same } = prepare(all);
      const { end, step: by, marks } = same;
      return m("section.fields", [
        m(".row", [
          m("h1", t.title),
          m("span.dim", cursor.back >= 0 ? clock(end - cursor.back * by * 1000) : marks.length ? t.elections(marks.length) : ""),
          m(".gap"),
          m(".tabs", { role: "tablist" }, [["", t.minutes], ["6h", t.hours]].map(([span, name]) => m("a.button.plain[role=tab]", {
            href: here({ span }), "aria-selected": String((place.params.span ?? "") === span),
          }, name))),
        ]),
        all.series.ranges.length ? m(".charts", CHARTS.map(([name, of], i) => m(ChartOf, {
          key: name, title: t.charts[name], unit: of, lines: lines[i], ...same,
          target: TARGETS[name] && { value: TARGETS[name].value, name: t.target(TARGETS[name].line) },
        }))) : m("p.dim", t.soon),
      ]);
    },
  };
}
