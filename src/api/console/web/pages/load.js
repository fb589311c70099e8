// Shows the clients and key prefixes that cause the most load on this member.
import m from "mithril";
import { own } from "../core/api.js";
import { show, unnamed } from "../core/bytes.js";
import { amend, place } from "../core/router.js";
import { number, size } from "../model/units.js";
import { texts } from "../texts.js";

/**
 * @typedef {"requests" | "bytes" | "time"} Sort
 * @typedef {{requests: number, bytes: number, time_us: number}} Amounts
 * @typedef {{window_ms: number, total: Amounts, clients: Amounts[], prefixes: Amounts[]}} Report
 */

const t = texts.load;
const REFRESH_MS = 2000;

/** @param {number} n */
const decimal = (n) => (n > 0 && n < 0.1 ? "< 0.1" : n < 10 ? n.toFixed(1) : number(Math.round(n)));

/** @type {Record<Sort, {field: keyof Amounts, format: (perSecond: number) => string}>} */
const COLUMNS = {
  requests: { field: "requests", format: decimal },
  bytes: { field: "bytes", format: (n) => size(Math.ceil(n)) },
  time: { field: "time_us", format: (us) => `${decimal(us / 1000)} ms` },
};
const SORTS = /** @type {Sort[]} */ (Object.keys(COLUMNS));

const selectedSort = () => SORTS.find((sort) => sort === place.params.load) ?? "requests";

/** @param {Amounts} row */
function nameCell(row) {
  const user = unnamed(row, "user");
  const name = show(user ?? unnamed(row, "address") ?? unnamed(row, "k") ?? "");
  return m("td.cut", { title: name }, [user !== undefined && [m("span.tag", t.user), " "], m("span.mono", name)]);
}

/** @param {"clients" | "prefixes"} list @param {Report} report @param {Sort} sorted @param {(sort: Sort) => void} sortBy */
function topTable(list, report, sorted, sortBy) {
  const seconds = Math.max(1, report.window_ms / 1000);
  const { field } = COLUMNS[sorted];
  return m(".scroll", m("table", { "aria-label": t[list] }, [
    m("thead", m("tr", [
      m("th", t[list]),
      SORTS.map((sort) => m("th.right", { "aria-sort": sort === sorted && "descending" }, m(
        "button.plain", { onclick: () => sortBy(sort) }, t.columns[sort],
      ))),
      m("th.right.share", t.share),
    ])),
    m("tbody", report[list].map((row) => m("tr", [
      nameCell(row),
      SORTS.map((sort) => m("td.right", COLUMNS[sort].format(row[COLUMNS[sort].field] / seconds))),
      m("td.right", `${Math.round(100 * row[field] / Math.max(1, report.total[field]))} %`),
    ]))),
  ]));
}

export function Load() {
  /** @type {{report: Report, sort: Sort} | undefined} */
  let shown;
  let timer = 0;
  const control = new AbortController();

  const refresh = async () => {
    const sort = selectedSort();
    if (!document.hidden) {
      // The Cluster page reports failures; the tables keep their last content meanwhile.
      const report = await own("load", { sort }, control.signal).catch(() => undefined);
      if (control.signal.aborted) return;
      if (report && sort === selectedSort()) shown = { report, sort };
      m.redraw();
    }
    clearTimeout(timer);
    timer = setTimeout(refresh, REFRESH_MS);
  };
  const sortBy = (/** @type {Sort} */ sort) => {
    amend({ load: sort });
    refresh();
  };

  return {
    oninit: refresh,
    onremove: () => {
      control.abort();
      clearTimeout(timer);
    },
    view: () => {
      if (!shown) return null;
      const { report, sort } = shown;
      return m("section.fields.load", [
        m("h1", t.title),
        m("p.dim", report.clients.length > 0 ? t.summary(Math.ceil(report.window_ms / 1000)) : t.idle),
        report.clients.length > 0 && m(".tables", [
          topTable("clients", report, sort, sortBy), topTable("prefixes", report, sort, sortBy),
        ]),
      ]);
    },
  };
}
