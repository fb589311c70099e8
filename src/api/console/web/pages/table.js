// A prefix as a table: which columns, and by which the rows are sorted, is in the URL.
import m from "mithril";
import { fromText, toText } from "../core/bytes.js";
import { watch } from "../core/live.js";
import { amend, here, href, place } from "../core/router.js";
import { bind } from "../core/shortcuts.js";
import { defaultColumns, hasWords } from "../model/columns.js";
import { covers, followRefusals } from "../model/limits.js";
import { above, nameIn } from "../model/listing.js";
import { healthFirst, isService, lacksHealth } from "../model/services.js";
import { MOST, Table, cellIn, columnName } from "../model/table.js";
import { layOut, rowCells } from "../parts/cells.js";
import { icon } from "../parts/icon.js";
import { askFor } from "../parts/form.js";
import { List } from "../parts/list.js";
import { noMatch } from "../parts/nomatch.js";
import { texts } from "../texts.js";

/** @typedef {import("../model/table.js").Row} Row */

const t = texts.table;
const [GAP_PX, EDGES_PX] = [12, 28]; // between columns; padding and scroll bar
const order = new Intl.Collator(undefined, { numeric: true });

/** Names in the URL, between commas. @param {string[]} names */
const joined = (names) => names.map((name) => name.replace(/[%,]/g, (c) => (c === "," ? "%2C" : "%25"))).join(",");
/** @param {string} text */
const split = (text) => text.split(",").map((name) => name.replace(/%2C/g, ",").replace(/%25/g, "%"));

export default function TablePage() {
  /** @type {Table} */
  let table;
  let [of, sorted, cursor, drawn] = ["", "", -1, 0];
  let [stop, stopLimits] = [() => {}, () => {}];
  /** @type {import("../model/limits.js").Limit[]} */
  let refusals = [];
  /** @type {Set<string>} */
  let refused = new Set(); // the keys of the rows that a limit stops
  /** @type {Row[]} */
  let rows = [];
  let [services, down] = [0, 0]; // among all rows
  /** @type {{name: string, main: boolean}[]} */
  let columns = [];
  /** @type {import("../parts/cells.js").Column[]} */
  let layout = [];

  /** The rows as they are to be seen. */
  const arrange = () => {
    const { in: prefix = "", sort = "", cols, filter = "", missing } = place.params;
    const at = rows[cursor]?.key;
    const name = sort.replace(/^[-+]/, "");
    const turn = sort.startsWith("-") ? -1 : 1;
    rows = [...table.rows.values()].sort((a, b) => (a.key < b.key ? -1 : 1));
    columns = healthFirst(table.columns(), rows);
    [services, down] = [rows.filter(isService).length, rows.filter(lacksHealth).length];
    refused = new Set(rows.map((row) => row.key).filter((key) => refusals.some((limit) => covers(limit, key))));
    // The columns fit all rows, so that they do not move while a filter is typed.
    layout = layOut(rows, cols === undefined ? defaultColumns(columns, rows, prefix) : split(cols), prefix, refused.size > 0);
    const words = (toText(filter) ?? "").toLowerCase().split(" ").filter(Boolean);
    rows = rows.filter((row) => (!missing || lacksHealth(row)) && hasWords(row, words, prefix));
    if (sort) {
      const by = new Map(rows.map((row) => [row, cellIn(row, name).text]));
      rows.sort((a, b) => {
        const [x, y] = [by.get(a), by.get(b)];
        // Where there is nothing to sort by comes last, either way.
        return x && y ? turn * order.compare(x, y) : Number(!x) - Number(!y);
      });
    }
    cursor = at === undefined ? -1 : rows.findIndex((row) => row.key === at);
  };
  const change = () => {
    drawn ||= setTimeout(() => {
      drawn = 0;
      arrange();
      m.redraw();
    }, 100);
  };
  const open = () => {
    const { in: prefix = "", sep = "/", rev = "", sort = "", cols, filter, missing } = place.params;
    const now = JSON.stringify([prefix, sep, rev]);
    if (now !== of) {
      of = now;
      table?.close();
      stop();
      stopLimits();
      refusals = [];
      stopLimits = rev ? () => {} : followRefusals(prefix, (limits) => {
        refusals = limits;
        change();
      });
      sorted = "";
      const mine = table = new Table({ prefix, sep, rev: Number(rev) }, change);
      mine.more().then(() => {
        if (mine === table && !rev && mine.loaded) stop = watch([{ prefix }], mine.rev + 1, (event) => mine.take(event));
      });
    }
    const arrangement = JSON.stringify([sort, cols, filter, missing]);
    if (arrangement !== sorted) arrange();
    sorted = arrangement;
    // Sorted, filtered and counted are all rows that there can be, not just the first.
    if ((sort || filter || missing || services) && table.next !== undefined && !table.full) table.more(MOST);
  };
  const unbind = bind({ r: () => {
    of = "";
    m.redraw();
  } });
  const ticks = setInterval(m.redraw, 1000); // for the ages

  const choose = () => {
    const now = layout.slice(1).map((column) => column.name);
    askFor({
      title: t.columns, go: texts.apply, about: () => m("p.dim", t.columnsAbout),
      fields: columns.slice(0, 100).map(({ name }, i) => (
        { name: String(i), label: columnName(name) || t.value, type: "check", value: now.includes(name) }
      )),
      ready: (values) => Object.values(values).some(Boolean),
      run: async (values) => {
        location.hash = here({ cols: joined(columns.filter((_, i) => values[i]).map((one) => one.name)) });
      },
    });
  };
  const where = ({ key, folder }) => (
    folder ? href("keys", { in: key }) : href("keys", { in: place.params.in, key })
  );

  const sharedPart = ({ shared }) => shared && m("span.mono", { title: shared }, ` ${shared}…`);
  const head = (/** @type {import("../parts/cells.js").Column} */ column) => {
    const { name, label } = column;
    const { sort = "" } = place.params;
    const [up, down] = [sort === "+" + name, sort === "-" + name];
    return m("a.cut", {
      href: here({ sort: up ? "-" + name : down ? "" : "+" + name }), "aria-pressed": String(up || down),
      title: columnName(name) || t.value,
    }, [label, up ? " ↑" : down ? " ↓" : "", sharedPart(column)]);
  };
  const healthButton = () => {
    const { missing } = place.params;
    return (services > 0 || missing) && m("button.services", {
      class: down ? "bad" : "ok", "aria-pressed": String(!!missing), title: t.onlyMissing,
      onclick: () => { location.hash = here({ missing: missing ? "" : 1 }); },
    }, t.withoutHealth(down, services));
  };

  return {
    onremove: () => {
      table.close();
      stop();
      stopLimits();
      unbind();
      clearTimeout(drawn);
      clearInterval(ticks);
    },
    view: () => {
      open();
      const { in: prefix = "", sep = "/" } = place.params;
      const grid = layout.map(({ min, max }) => `minmax(${min}px, ${max}px)`).join(" ");
      const width = layout.reduce((sum, { min }) => sum + min + GAP_PX, EDGES_PX);
      const folders = ["", ...above(prefix, sep), ...(prefix ? [prefix] : [])];
      return m(".column", [
        m(".bar.tools", [
          m("nav.crumbs", { "aria-label": texts.keys.crumbs }, folders.map((key, i) => m(
            "a", { key, href: here({ in: key, cols: "", sort: "", filter: "", missing: "" }) },
            key ? nameIn(key, folders[i - 1]) : m("span", { "aria-label": texts.keys.root }, icon("folder", 14)),
          ))),
          m(".gap"),
          refusals.length > 0 && m("a.button.bad", { href: href("cluster", { limits: 1 }) }, t.refusingLimits(refusals.length)),
          healthButton(),
          m("input.filter", {
            type: "search", placeholder: t.filter, "aria-label": t.filter, spellcheck: false, size: 20,
            value: toText(place.params.filter ?? "") ?? "",
            oninput: (/** @type {any} */ event) => amend({ filter: fromText(event.target.value) }),
          }),
          m("button", { onclick: choose, disabled: !columns.length }, t.columns + "…"),
          m("a.button", { href: href("keys", { in: prefix, sep: place.params.sep, rev: place.params.rev }) }, t.list),
        ]),
        table.failure ? m(".empty.gap", m("p.bad[role=alert]", texts.explain(table.failure)))
          : table.loaded && !table.rows.size ? noMatch(prefix)
            : m(".table", m(".across", { style: { minWidth: `${width}px` } }, [
              m(".heads", { style: { gridTemplateColumns: grid } }, [
                m("span.cut", [layout[0].label, sharedPart(layout[0])]), layout.slice(1).map(head),
              ]),
              m(List, {
                label: texts.pages.table, count: rows.length, cursor,
                onmove: (/** @type {number} */ i) => { cursor = i; },
                onopen: (/** @type {number} */ i) => { location.hash = where(rows[i]); },
                onend: () => table.next !== undefined && !table.full && table.more(),
                row: (/** @type {number} */ i, /** @type {string} */ top) => {
                  const row = rows[i];
                  return m("a.item[role=option][tabindex=-1]", {
                    key: "=" + row.key, id: "row-" + i, href: where(row), style: { top, gridTemplateColumns: grid },
                    class: (i === cursor ? "cursor" : "") + (row.fresh ? " fresh" : "") + (lacksHealth(row) ? " down" : ""),
                  }, rowCells(row, layout, prefix, refused.has(row.key)));
                },
              }),
            ])),
        m(".foot[role=status]", table.loaded ? [
          m("span", (rows.length < table.rows.size ? t.matching(rows.length) : "") + texts.keys.shown(table.rows.size, table.next === undefined)),
          table.full && table.next !== undefined && m("span", t.first),
        ] : texts.loading),
      ]);
    },
  };
}
