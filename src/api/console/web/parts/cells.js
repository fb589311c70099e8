// Draws the cells of the table view, and sizes its columns by their content.
import m from "mithril";
import { serverNow } from "../core/consoles.js";
import { fit, heading, shorten, timeIn } from "../model/columns.js";
import { nameIn } from "../model/listing.js";
import { HEALTH, lacksHealth } from "../model/services.js";
import { cellIn } from "../model/table.js";
import { span } from "../model/units.js";
import { icon } from "./icon.js";
import { timeLeft } from "./lease.js";
import { texts } from "../texts.js";

/** @typedef {import("../model/table.js").Row} Row */
/** @typedef {import("../model/columns.js").Fit & {name: string, label: string}} Column */

const t = texts.table;
const ICON_PX = 20;
// Ages and leases get the width of their longest form, so that columns do not move every second.
const [LONGEST_AGE, LONGEST_LEASE] = ["0000d 00h", "00m 00s"];

/** @param {string} family a font variable of tokens.css @returns {import("../model/columns.js").Measure} */
function measurer(family) {
  const context = /** @type {CanvasRenderingContext2D} */ (document.createElement("canvas").getContext("2d"));
  context.font = `12px ${getComputedStyle(document.body).getPropertyValue(family)}`;
  // The page has tabular digits, which a canvas lacks.
  return (text) => Math.ceil(context.measureText(text.replace(/\d/g, "0")).width) + 2;
}

/** A key's lease is shown once, in the first column that comes from the key. @param {Row} row @param {string[]} names */
function cellsOf(row, names) {
  const cells = names.map((name) => cellIn(row, name));
  const missingAt = lacksHealth(row) ? names.findIndex((name) => name.split(".")[0] === HEALTH) : -1;
  return cells.map(({ text, cell }, i) => ({
    text: i === missingAt ? t.missing : text, isMissing: i === missingAt, time: timeIn(text ?? "", names[i]),
    lease: cell?.lease && cells.findIndex((one) => one.cell === cell) === i ? cell.lease : "0",
  }));
}

/**
 * The column of the rows' names, then the named columns.
 * @param {Row[]} rows @param {string[]} names @param {string} prefix
 * @param {boolean} marksRefusals whether any name has the mark of a limit
 * @returns {Column[]}
 */
export function layOut(rows, names, prefix, marksRefusals) {
  const [sans, mono] = [measurer("--sans"), measurer("--mono")];
  const cells = rows.map((row) => cellsOf(row, names));
  /** @param {Column} column @param {number} extra pixels in each cell */
  const widened = (column, extra) => {
    const label = sans(`${column.label} ↑`);
    const whole = label + (column.shared ? mono(` ${column.shared}…`) : 0);
    return { ...column, min: Math.max(label, column.min + extra), max: Math.max(whole, column.max + extra) };
  };
  const mark = marksRefusals ? mono(" " + t.refusing) : 0;
  return [
    widened({ name: "", label: texts.keys.name, ...fit(rows.map((row) => nameIn(row.key, prefix)), mono) }, ICON_PX + mark),
    ...names.map((name, i) => {
      const own = cells.map((row) => row[i]);
      const shown = own.map(({ text, time }) => (Number.isNaN(time) ? text ?? "" : t.ago(LONGEST_AGE)));
      const lease = own.some((cell) => cell.lease !== "0") ? sans("  " + texts.value.leaseLeft(LONGEST_LEASE)) : 0;
      return widened({ name, label: heading(name, names, rows) || t.value, ...fit(shown, sans) }, lease);
    }),
  ];
}

/** @param {number} time */
function age(time) {
  const seconds = (serverNow() - time) / 1000;
  return seconds < -1 ? t.future(span(-seconds)) : t.ago(span(seconds));
}

/** @param {Row} row @param {Column[]} columns from `layOut` @param {string} prefix @param {boolean} isRefused */
export function rowCells(row, [first, ...columns], prefix, isRefused) {
  const name = nameIn(row.key, prefix);
  return [
    m("span.name", { title: row.more ? t.more : name }, [
      row.folder && icon("folder", 14), m("span.cut", shorten(name, first.shared) + (row.more ? " …" : "")),
      isRefused && m("span.refusing.bad", { title: t.atLimit }, t.refusing),
    ]),
    cellsOf(row, columns.map((column) => column.name)).map(({ text, isMissing, time, lease }, i) => m("span.cell", { class: isMissing ? "missing bad" : "" }, [
      text === null ? m("span.dim", { title: t.cut }, "…")
        : m("span.cut", { title: text ?? false }, Number.isNaN(time) ? shorten(text ?? "", columns[i].shared) : age(time)),
      timeLeft(lease),
    ])),
  ];
}
